/// Reads stored records for the consumers of one thread, and caches recently used frames.
package final class LogReader {
  private let reader: EngineReader<LinuxDisk>
  package private(set) lazy var parts = PartReader(reader.engine)

  package init(log: CommitLog) {
    reader = EngineReader(log.engine)
  }

  /// Whether the log has packs, in which each small run takes a look-up of tens of microseconds.
  package var hasPacks: Bool { reader.engine.lastPacked > 0 }

  /// Passes the next records to `body` and advances the cursor: at least one record, otherwise at most `maxRecords` and
  /// `maxBytes`, all of them below the offset `limit`. The bytes are valid only until `body` returns.
  ///
  /// - Parameter tree: the parts of the named log to read; nil for the default log.
  package func read(
    _ cursor: inout LogCursor, of tree: PartTree? = nil, limit: UInt64, maxRecords: Int,
    maxBytes: Int, mayBlock: Bool,
    _ body: (RecordRun) throws(CommitLogError) -> Void
  ) throws(CommitLogError) -> ReadOutcome {
    if let tree {
      return try parts.read(
        &cursor, of: tree, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes,
        mayBlock: mayBlock, body)
    }
    return try reader.read(
      &cursor, limit: limit, maxRecords: maxRecords, maxBytes: maxBytes, mayBlock: mayBlock, body)
  }
}
