/// What a Produce request may cost.
enum ProduceLimits {
  /// Memory for the state and the outcome of each partition.
  static let bytesOfPartition = 256
  /// A batch, both decompressed and as it is stored. It becomes one entry, which may have 16 MiB.
  static let batchBytes = 8 << 20
  /// The most that storage adds to a record's value, key and encoded headers.
  static let bytesOfRecord = 41
  /// The least that it adds.
  static let minBytesOfRecord: Int = 15
  static let headers = 1_024
  /// The most invalid records of one batch that a response names.
  static let recordErrors: Int = 100
  /// When the batches of a request have expanded to this size and to twice its own, the client has to send the others again.
  static let expandedBytes = 64 << 20
  /// An uncompressed request up to this size is converted on the event loop.
  static let inlineBytes = 128 << 10
  /// Partitions that are converted in one step.
  static let stepPartitions = 512
}
