import ClusterProtocol
package import CommitLog
import LogState

/// Retention on disk. The leader appends an entry with the log's new start; each server removes older segments.
extension MaintenanceExecutor {
  /// Removes the oldest segment if it lies before the log's start, after saving the state as of its last entry. The
  /// leader also checks whether the log's start should move. Can take seconds, so it must not run on the disk thread.
  package func applyRetention(
    _ run: RetentionRun
  ) throws(CommitLogError) -> RetentionResult {
    defer { meter.refillReserve() }
    // Makes the commit index durable. Without it, the server could mistake damaged committed entries for a torn write
    // when it starts again, and cut them. The log's start must not move beyond the durable commit index either.
    try engine.saveCommitMark(run.applied)
    do throws(CommitLogError) {
      try checkpointer.checkpointClosedSegments(applied: run.applied, earlier: run.earlier)
    } catch {
      // The checkpoint did not fit on the disk. Without it, the next start only has to read more entries.
      guard error.isRetryable else { throw error }
    }
    try engine.rollIfOld(run.defaults.limits(of: run.settings).age, now: run.now)
    try closeSegmentAfterStart(run)
    let removed = try checkpointer.removeSegment(applied: run.applied) {
      (mayRemove) throws(CommitLogError) in
      try engine.advanceStart(
        to: run.start.offset, through: run.start.index, cause: run.start.retentionCause, mayRemove)
    }
    if let (step, last) = removed { return .removed(step, through: last) }
    guard run.mayPropose else { return .nothing }
    return try starts.find(run)
  }

  /// After a start, only the time of its file tells how old an entry is. So the segment is closed if it has records that
  /// expire: otherwise each restart would make them new again.
  private func closeSegmentAfterStart(_ run: RetentionRun) throws(CommitLogError) {
    let closed = engine.lastClosedIndex
    guard run.ages.hasJustCaughtUp, closed < run.ages.lastAtStart,
      run.logs.all.contains(where: {
        !$0.offsets.isEmpty && run.defaults.limits(of: $0.settings).age > 0
          && $0.parts.lastEntry ?? 0 > closed || $0.idleMs > 0 && $0.lastUse.index > closed
          || $0.awaitsCompaction
            && max($0.parts.lastEntry ?? 0, $0.compaction.tombstones.last?.index ?? 0) > closed
      })
    else { return }
    try engine.roll()
  }
}

extension LogStart {
  var retentionCause: RetentionStep.Cause {
    switch Cause(rawValue: cause) {
    case .bytes: .bytes
    case .age: .age
    default: .request
    }
  }
}
