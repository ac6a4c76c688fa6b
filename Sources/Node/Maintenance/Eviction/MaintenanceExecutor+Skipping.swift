import CommitLog
import DiskPlanner
import Raft
import Synchronization

/// Lets a snapshot go ahead without the entries that only the bucket has. They become a gap, which a referral closes later.
struct Skip: Sendable {
  /// How long a snapshot waits for a bucket that has not failed, in nanoseconds. Following the referral takes no copy.
  static let delay: UInt64 = 1_000_000_000

  let snapshot: LogPosition
  /// Another server has evicted the entries up to this one.
  let lastEvicted: UInt64
}

extension MaintenanceExecutor {
  /// For the thread that packs. First copies the log's own committed records to packs, one segment in a run: this server
  /// has not checked their objects.
  /// - Returns: whether another run has to follow.
  func prepare(_ skip: Skip, _ run: PackingRun) throws(CommitLogError) -> Bool {
    let (first, tail): (UInt64, LogTail) = (engine.firstIndex, engine.tail)
    guard first <= min(skip.snapshot.index, run.liveness.index + 1) else { return false }
    if engine.lastPacked == 0, first > 1, !missing.lacksRecords(run.liveness) {
      try write(1...first - 1, bytes: 0, run)
    }
    // An earlier entry of the snapshot's term is committed, and so is all before it.
    let committed: UInt64 =
      tail.lastTerm == skip.snapshot.term ? tail.nextIndex - 1 : tail.commitMark
    let (end, coverage): (UInt64, PackCoverage) = (min(committed, skip.snapshot.index), coverage)
    for segment in engine.segmentSizes where segment.indexes.lowerBound <= end {
      guard let own = coverage.firstUnpacked(of: segment.indexes.clamped(to: 0...end)) else {
        continue
      }
      try endGap(at: own.lowerBound - 1, floor: first)
      let reader = PieceReader(engine, reach: .disk, now: run.liveness.now, sharesCache: false)
      try write(own) { (next) throws(CommitLogError) -> Pieces in
        try next.lowerBound <= run.liveness.asOfIndex
          ? reader.read(next.clamped(to: 0...run.liveness.asOfIndex), keeping: run.liveness.all)
          : reader.read(next, where: { _ in true })
      }
      return true
    }
    let last: UInt64 = min(skip.lastEvicted, skip.snapshot.index)
    try endGap(at: last, floor: first)
    skipsBefore.store(max(last + 1, skipsBefore.load(ordering: .relaxed)), ordering: .relaxed)
    return false
  }

  private func endGap(at index: UInt64, floor: UInt64) throws(CommitLogError) {
    try checkpointer.known.withLock { (_) throws(CommitLogError) in
      // A snapshot may have replaced the log meanwhile.
      guard engine.firstIndex == floor, index + 1 >= floor else { return }
      try engine.endGap(at: index)
    }
  }
}
