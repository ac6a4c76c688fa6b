import ClusterProtocol
package import CommitLog
import LogState
import Maintenance

extension LogTable {
  /// Like `CommitLog.dump`, for a named log. Returns false if the folder has no log of this name.
  /// - Parameter check: gets the number of partitions of the log's topic, before any record is read.
  package static func dump(
    _ name: String, folder path: String, from start: UInt64?, _ options: CommitLog.Options,
    check: (UInt32) throws -> Void, _ record: (Record, _ isOpen: Bool) -> Bool,
    skipped: (String) -> Void
  ) throws -> Bool {
    // Damage is reported when the records are read.
    let logs: LogTable = try read(folder: path, skipped: { _ in })
    guard let log = logs[name] else { return false }
    try check(log.partitions)
    let openRecords: DeletionVector = logs.openRecords(in: log.id)
    let first: UInt64 = max(start ?? 0, log.offsets.lowerBound)
    try CommitLog.dump(
      log.parts, folder: path, from: (first, log.start.index), options,
      { record($0, openRecords.contains($0.offset)) }, skipped: skipped)
    return true
  }

  /// The named logs in the data folder `path`, after its last entry, committed or not.
  private static func read(folder path: String, skipped: (String) -> Void) throws -> LogTable {
    var state = ReplicatedState(tail: LogTail(), members: [])
    var failure: CommitLogError?
    try CommitLog.dumpEntries(folder: path) { folder in
      let disk = LinuxDisk(readOnly: true)
      if let saved = try Checkpoints(folder: folder, disk: disk).latest() {
        state = saved
      } else if let restored = try LogEngine.restoredState(in: folder, disk) {
        state = try ReplicatedState(serialized: restored)
      }
      return state.tail.nextIndex
    } _: { header, body in
      var entry = PendingEntry(header: header)
      if header.kind == .parts { entry.parts = header.parts(in: body) ?? [] }
      if header.controlBytes > 0 { entry.body = Array(body[header.controlRange]) }
      failure = failure ?? entry.invalidRemoval
      state.apply(entry)
      return true
    } skipped: {
      skipped($0)
    }
    if let failure { throw failure }
    return state.logs
  }
}
