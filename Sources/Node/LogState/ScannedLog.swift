import ClusterProtocol
package import CommitLog

/// What a reader of several logs needs of one. Where logs are interleaved, it looks one up for nearly each record, and a copy
/// of a `NamedLog` would miss the processor's cache for each of its references.
package struct ScannedLog: Sendable {
  package let label: LogLabel
  package let offsets: Range<UInt64>
  /// Of its topic; 0 for a plain log.
  package let partitions: UInt32
  package let removed: DeletionVector
  /// The last entry that may have deleted records of it, whatever packing removes.
  package let lastPossiblyDeletedEntry: UInt64

  package init(defaultWith offsets: Range<UInt64>) {
    label = .default
    self.offsets = offsets
    partitions = 0
    removed = DeletionVector()
    lastPossiblyDeletedEntry = 0
  }

  /// Reads single fields. A call of a method would copy the whole log.
  fileprivate init(_ log: UnsafePointer<NamedLog>) {
    let start: NamedLogStart = log.pointee.start
    label = LogLabel(
      id: log.pointee.parts.log, name: log.pointee.name, belongsToQueue: log.pointee.belongsToQueue)
    offsets = start.offset..<log.pointee.parts.endOffset
    partitions = log.pointee.partitions
    removed = log.pointee.parts.removed
    lastPossiblyDeletedEntry =
      start.offset == 0
      ? 0 : log.pointee.lastDeleted?.entry ?? (start.lacksPart ? UInt64.max : start.index)
  }
}

extension LogTable {
  /// Nil if no named log has this id.
  package func scanned(id: UInt64) -> ScannedLog? {
    var found: ScannedLog?
    _ = visit(id) { found = ScannedLog($0) }
    return found
  }
}
