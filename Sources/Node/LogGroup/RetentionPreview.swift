package import ClusterProtocol
package import CommitLog
import LogState
import Raft

/// Previews of a log's settings. They call the functions with which a retention run finds the log's start.
extension ReplicaDisk {
  /// The offset after the records that are past a log's limits after `change`, and that no cursor holds. It is 0 if the
  /// present settings delete as much. Changes nothing, but may wait for the disk. Any thread.
  ///
  /// - Parameter id: of the log; 0 for the default log.
  package func previewStart(
    of id: UInt64, after change: LogSettings, _ run: RetentionRun
  ) throws(CommitLogError) -> UInt64 {
    var run = run
    // Retention waits for the cluster time, but then deletes these records, too.
    run.now = run.now ?? run.wallClock
    let log = run.logs[id: id]
    guard id == 0 || log != nil else { return 0 }
    let failure: CommitLogError? = addGroupHold(on: log, to: &run)
    run = run.addingMemberHolds(on: log.map { [$0] } ?? [])
    let present = log?.settings ?? run.settings
    var changed = present
    // Settings that are refused delete nothing.
    guard (try? changed.merge(change)) != nil else { return 0 }
    // Retention deletes more once the bucket answers.
    if let failure, failure.isRemote, changed.retainsForCursors(orElse: run.retainsForCursors) {
      throw failure
    }
    let start = try endOfExpired(in: log, with: changed, run)
    return try start > endOfExpired(in: log, with: present, run) ? start : 0
  }

  private func endOfExpired(
    in log: NamedLog?, with settings: LogSettings, _ run: RetentionRun
  ) throws(CommitLogError) -> UInt64 {
    if var log {
      log.settings = settings
      // An entry that this server has not had for long enough is deleted later, but it is deleted.
      return log.start(
        deletingBefore: try firstKept(of: log, run, lastOld: run.applied, LogReader(engine)))
    }
    var run = run
    run.settings = settings
    let needed =
      settings.retainsForCursors(orElse: run.retainsForCursors) ? run.firstNeeded[0] : nil
    let maxBytes = run.maxBytesForCursors
    run.hold = needed.map { RetentionHold(offset: $0, maxBytes: maxBytes) }
    let end = try engine.endOfExpired(
      retention(settings), now: run.now, keeping: run.hold, isShared: run.logs.wasUsed)
    return max(end, firstKeptRecord(run))
  }
}
