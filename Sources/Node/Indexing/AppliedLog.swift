package import CommitLog
package import LogState

/// One log as of one applied entry: what a search needs of the replicated state.
package struct AppliedLog: Sendable {
  package let parts: PartTree
  /// With those of open transactions.
  package let offsets: Range<UInt64>
  package let isIndexed: Bool
  /// The cluster's current history (`Histories`). In another one, the same offsets may be other records.
  package let history: UInt64
  package let entry: UInt64

  package init(_ log: NamedLog, history: UInt64, entry: UInt64) {
    (parts, offsets, isIndexed) = (log.parts, log.offsets, log.isIndexed)
    (self.history, self.entry) = (history, entry)
  }

  package init(defaultLog offsets: Range<UInt64>, history: UInt64 = 0, entry: UInt64 = 0) {
    (parts, self.offsets, isIndexed) = (.default, offsets, false)
    (self.history, self.entry) = (history, entry)
  }

  package var id: UInt64 { parts.log }

  /// Whether the record is deleted or removed. After a start, an index may have offsets that the state has not reached yet.
  /// Those are not gone.
  func isGone(_ offset: UInt64) -> Bool {
    offset < offsets.lowerBound || parts.removed.contains(offset)
  }

  /// How many of these offsets are not gone.
  func remaining(of range: Range<UInt64>) -> UInt64 {
    parts.removed.keptCount(in: range.clamped(to: offsets.lowerBound..<UInt64.max))
  }
}
