import ClusterProtocol
package import CommitLog
package import LogState

/// What a look-up needs of one state of a log.
package struct IndexedLog: Sendable {
  package let parts: PartTree
  package let offsets: Range<UInt64>
  package let stableEnd: UInt64
  /// Nil if all records are stable.
  let open: OpenOffsets?
  /// No remaining record is in an earlier entry.
  let firstEntry: UInt64
  /// As in `NamedLog`.
  let lastDeleted: RunPlace?
  let erasures: UInt64

  package init(_ log: NamedLog, of table: LogTable) {
    (parts, offsets, stableEnd) = (log.parts, log.offsets, log.stableEnd)
    open = log.stableEnd < log.offsets.upperBound ? OpenOffsets(in: log.id, of: table) : nil
    (firstEntry, lastDeleted, erasures) = (log.start.index, log.lastDeleted, log.erasures)
  }

  package init(defaultLog offsets: Range<UInt64>) {
    (parts, self.offsets, stableEnd) = (.default, offsets, offsets.upperBound)
    (open, firstEntry, lastDeleted, erasures) = (nil, 0, nil, 0)
  }

  /// How many records are deleted or removed. It never falls.
  package var goneCount: UInt64 { offsets.lowerBound + parts.removed.count }

  package func has(_ offset: UInt64) -> Bool {
    offsets.contains(offset) && !parts.removed.contains(offset)
  }
}
