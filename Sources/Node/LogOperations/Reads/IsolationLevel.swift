/// Whether a Kafka consumer gets the records of open transactions. The values are those of the protocol.
package enum IsolationLevel: Int8, Sendable {
  case readUncommitted, readCommitted

  /// The offset at which such a consumer stops.
  package func end(of log: LogHandle) -> UInt64 {
    self == .readCommitted ? log.stableEnd : log.offsets.upperBound
  }
}
