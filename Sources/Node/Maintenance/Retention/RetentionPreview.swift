package import ClusterProtocol
package import CommitLog
import LogState

/// Previews of a log's settings. They call the functions with which a retention run finds the log's start.
extension LogStarts {
  /// The offset after the records that are past a log's limits after `change`, and that no cursor holds. It is 0 if the
  /// present settings are known to delete as much. Changes nothing.
  ///
  /// - Parameter id: of the log; 0 for the default log.
  package func previewStart(
    of id: UInt64, _ run: RetentionRun, reach: Reach,
    after change: (inout LogSettings) throws -> Void
  ) throws(CommitLogError) -> UInt64 {
    var run = run
    // Retention waits for the cluster time, but then deletes these records, too.
    run.now = run.now ?? run.wallClock
    let log = run.logs[id: id]
    guard id == 0 || log != nil else { return 0 }
    let failure: CommitLogError? = addGroupHold(on: log, to: &run, LogReader(engine, reach: reach))
    run = run.addingMemberHolds(on: log.map { [$0] } ?? [])
    let present = log?.settings ?? run.settings
    var changed = present
    // Settings that are refused delete nothing.
    guard (try? change(&changed)) != nil else { return 0 }
    // Retention deletes more once the bucket answers.
    if let failure, failure.isRemote, changed.retainsForCursors(orElse: run.retainsForCursors) {
      throw failure
    }
    let search = StartSearch(run, self, reach: reach)
    let start = try search.endOfExpired(in: log, with: changed)
    do throws(CommitLogError) {
      return try start > search.endOfExpired(in: log, with: present) ? start : 0
    } catch {
      // These records go in any case. Whether they would without the change is not worth a wait for the bucket.
      guard error.isRemote else { throw error }
      return start
    }
  }
}

extension StartSearch {
  fileprivate func endOfExpired(in log: NamedLog?, with settings: LogSettings)
    throws(CommitLogError) -> UInt64
  {
    if var log {
      log.settings = settings
      // An entry that this server has not had for long enough is deleted later, but it is deleted.
      return log.start(
        deletingBefore: try firstKept(of: log, lastOld: run.applied))
    }
    run.settings = settings
    let end = try engine.endOfExpired(
      run.defaults.limits(of: settings), now: run.now, keeping: run.hold,
      reach: reader.reach)
    return max(end, firstKeptRecord())
  }
}
