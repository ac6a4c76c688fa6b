/// Where a read of the log starts. An open enum, as in proto3: newer peers may send values not listed here.
package struct StartFrom: RawRepresentable, Hashable, Sendable {
  package var rawValue: Int32

  package init(rawValue: Int32) { self.rawValue = rawValue }

  /// Start at the offset given in the request.
  package static let offset = StartFrom(rawValue: 0)
  package static let earliest = StartFrom(rawValue: 1)
  /// Start at the newest committed record.
  package static let latest = StartFrom(rawValue: 2)
  /// Start after the newest committed record: return only records committed after the request arrived.
  package static let next = StartFrom(rawValue: 3)
  /// Start at the first record whose timestamp is at or after `startTimestampUnixNano`.
  package static let timestamp = StartFrom(rawValue: 4)
  /// Start `offset` records before the end of the log.
  package static let tail = StartFrom(rawValue: 5)
  /// At the position of the cursor `cursor`, or at the oldest record if there is no such cursor.
  package static let cursor = StartFrom(rawValue: 6)
}

/// Where a read of the log stops. An open enum, as in proto3: newer peers may send values not listed here.
package struct StopAt: RawRepresentable, Hashable, Sendable {
  package let rawValue: Int32

  package init(rawValue: Int32) { self.rawValue = rawValue }

  /// Do not stop: follow the log.
  package static let never = StopAt(rawValue: 0)
  /// Stop at the end that the log had when the call started.
  package static let end = StopAt(rawValue: 1)
  /// Stop before the record at `stopOffset`.
  package static let offset = StopAt(rawValue: 2)
  /// Stop before the first record whose timestamp is at or after `stopTimestampUnixNano`.
  package static let timestamp = StopAt(rawValue: 3)
}

/// Which records a read is guaranteed to see. An open enum, as in proto3: newer peers may send values not listed here.
package struct ReadConsistency: RawRepresentable, Hashable, Sendable {
  package let rawValue: Int32

  package init(rawValue: Int32) { self.rawValue = rawValue }

  /// The records that the answering server knows to be committed. A follower may not know the newest ones yet.
  package static let local = ReadConsistency(rawValue: 0)
  /// All records that were acknowledged to their producers before the read arrived.
  package static let linearizable = ReadConsistency(rawValue: 1)
}

/// What to do if the record at which a read starts was deleted from the log. An open enum, as in proto3: newer peers
/// may send values not listed here.
package struct OnTruncated: RawRepresentable, Hashable, Sendable {
  package let rawValue: Int32

  package init(rawValue: Int32) { self.rawValue = rawValue }

  /// Fail with OUT_OF_RANGE and the reason OFFSET_TRUNCATED.
  package static let fail = OnTruncated(rawValue: 0)
  /// Continue with the oldest record in the log, and report how many records were skipped.
  package static let earliest = OnTruncated(rawValue: 1)
  /// Skip all records in the log, and return only those committed after the request arrived.
  package static let next = OnTruncated(rawValue: 2)
}
