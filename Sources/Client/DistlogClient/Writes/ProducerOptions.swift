/// Options of a `Producer`.
public struct ProducerOptions: Sendable, Equatable {
  /// The log's name.
  public var log: String = "default"
  /// Writes each record to the partition of its key; nil to write all to `log` itself.
  public var partitioner: Partitioner?
  /// Maximum number of records per batch, up to 10,000.
  public var maxRecords = 10_000
  /// The size in bytes at which a batch is sent.
  public var batchBytes = 128 << 10
  /// How long a batch waits for more records before it is sent.
  public var linger: Duration = .milliseconds(5)
  /// Maximum number of unacknowledged batches, after which `send` waits. An idempotent producer uses at most 64,
  /// because servers detect duplicates only among a producer's latest 64 batches; with a partitioner, 32.
  public var maxInFlight = 16
  /// Whether to send unacknowledged batches again after a lost connection. Servers drop duplicates, so each record is
  /// written once. If false, the producer fails when it loses the connection while batches are unacknowledged.
  public var isIdempotent = true
  /// A name that stays the same when the program restarts; empty for none. A new producer replaces the previous one
  /// with the same name. Needs `isIdempotent`.
  ///
  /// Servers remember the latest 1,000 producers of each subject, which is a client's name in the access rules. If
  /// they have forgotten this producer and it has no name, it gets a new id and continues. With a name, it fails with
  /// PRODUCER_UNKNOWN, because another producer may have replaced it.
  public var name = ""

  /// Creates options for the default log, with the default limits.
  public init() {}

  /// `maxInFlight`, as far as servers recognize that many batches if they are sent again.
  package var usableInFlight: Int {
    let limit: Int =
      partitioner == nil ? ProduceStream.maxRepeatable : ProduceStream.maxRepeatableKeyed
    return isIdempotent ? min(maxInFlight, limit) : maxInFlight
  }
}
