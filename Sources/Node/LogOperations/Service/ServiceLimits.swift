/// Limits on what clients may send and keep open.
package struct ServiceLimits: Sendable {
  /// Maximum bytes of a record: value, key and headers together.
  package var recordBytes = 1 << 20
  /// Maximum bytes of a record's key.
  package var keyBytes = 64 << 10
  /// Maximum number of headers per record.
  package var headers = 64
  /// Maximum bytes of a header name, which must have no ASCII control characters.
  package var headerNameBytes = 256
  /// Maximum bytes of all header names and values of a record.
  package var headerBytes = 64 << 10
  /// Maximum number of records in one Produce request.
  package var batchRecords = 10_000
  /// How far a record's own timestamp may be ahead of the server's clock, in nanoseconds.
  package var timestampAhead: UInt64 = 5 * 60 * 1_000_000_000
  /// Default and maximum size of a Consume response, in bytes; also the maximum of a ConsumeStream message.
  package var responseBytes = 1 << 20
  /// Default size of a ConsumeStream message, in bytes. A consumer that does not read occupies this much memory.
  package var streamMessageBytes = 32 << 10
  /// If a client reads nothing from a stream for this long, the stream ends with CONSUMER_STALLED or BACKUP_STALLED.
  package var consumerStall: Duration = .seconds(600)
  /// Upper limit for `wait_ms`, how long a Consume request waits for a record. Longer waits are shortened to it.
  package var maxWait: Duration = .seconds(300)

  package init() {}
}
