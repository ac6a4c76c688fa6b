package import CommitLog
package import LogState
import Raft
import Synchronization

/// Carries out the jobs of `MaintenanceScheduler` on a replica's files, in parallel to its writes.
package final class MaintenanceExecutor<D: Disk>: @unchecked Sendable {
  // Safe: only the thread that packs uses `survey`, `draft` and `hasCheckedStart`.
  let engine: LogEngine<D>
  let meter: SpaceMeter<D>
  let checkpointer: Checkpointer<D>
  let survey: DiskSurvey<D>
  package let sweeper: Sweeper<D>
  /// The pack that is being fetched from other servers.
  var draft: PackWriter<D>?
  var hasCheckedStart: Bool = false
  /// A pack that is fetched back. A `BucketJob` and the packing run after it take turns in using it.
  var downloaded: PackWriter<D>?
  package let starts: LogStarts<D>
  package let missing: MissingRecords<D>
  let gaps: GapSearches<D>
  /// A snapshot does not wait for the entries before this one; 0 until the first `Skip`.
  let skipsBefore: Atomic<UInt64> = Atomic(0)
  /// Highest feature level that this server supports.
  let featureLevel: UInt32

  package init(_ checkpointer: Checkpointer<D>, applied: ReplicatedState, featureLevel: UInt32) {
    (engine, meter) = (checkpointer.engine, checkpointer.meter)
    (self.checkpointer, self.featureLevel) = (checkpointer, featureLevel)
    starts = LogStarts(engine)
    (missing, gaps) = (MissingRecords(engine), GapSearches(engine))
    survey = DiskSurvey(engine, meter, missing)
    sweeper = Sweeper(engine, applied: applied)
    if applied.logs.mayHaveRemovals {
      engine.liveLogs =
        Liveness(of: applied, applied: applied.position.index, now: nil, sorts: true).all
    }
  }

  /// Runs one step. It only reads committed records, as a consumer does, so it may run beside all other work.
  package func compact(_ run: CompactionRun) -> CompactionResult { run.round.step(run, starts) }

  /// Changes packs while no snapshot replaces the log, and no segment is removed.
  func exclusively<Value: Sendable>(_ change: @autoclosure () throws(CommitLogError) -> Value)
    throws(CommitLogError) -> Value
  {
    try checkpointer.known.withLock { (_) throws(CommitLogError) in try change() }
  }
}
