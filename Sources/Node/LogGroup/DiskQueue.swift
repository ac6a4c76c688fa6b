package import Raft
import CommitLog

/// The queue of jobs for the disk thread. The thread takes all waiting jobs at once when it is free.
struct DiskQueue {
  var jobs: [DiskJob] = []
  /// When the disk thread started its current jobs; nil while it is idle.
  var began: Instant?
  /// Whether the current jobs have taken longer than `Settings.slowDisk`.
  var isStalled = false
  /// Time of the next attempt after a write found the disk full. Until then, only term and vote are written.
  var retry: Instant?
  /// The error of the last write that found the disk full; nil once a write has succeeded.
  var diskFullError: CommitLogError?
  /// Whether jobs wait that have found the disk full.
  var isBlocked = false
  /// The error that has stopped this replica until a restart: a failed write, or entries of a later version.
  var failure: CommitLogError?
  /// Up to two written batches whose memory can be reused. One is not enough, because the disk thread may still refer
  /// to the last batch for a moment after it has reported the write.
  private var spares: [FrameBatch] = []

  var isBusy: Bool { began != nil }

  /// Removes and returns the jobs that the disk thread can do now; nil if it is busy or there are none.
  mutating func takeReady(at now: Instant) -> [DiskJob]? {
    guard began == nil, !jobs.isEmpty else { return nil }
    let ready = retry == nil ? jobs : jobs.filter(\.isSave)
    guard !ready.isEmpty else { return nil }
    jobs = retry == nil ? [] : jobs.filter { !$0.isSave }
    began = now
    return ready
  }

  /// Records the results of the disk thread. Jobs that were not done because the disk was full are the next ones again.
  mutating func done(_ turn: DiskTurn) {
    began = nil
    if let why = turn.diskFullError {
      (diskFullError, isBlocked) = (why, true)
    } else if turn.results.contains(where: \.isWritten) {
      (diskFullError, isBlocked) = (nil, false)
    }
    if case .written(_, let batch)? = turn.results.last, spares.count < 2 { spares.append(batch) }
    jobs = turn.left + jobs
  }

  /// An empty batch. Reuses the memory of a written one if nothing else refers to it.
  mutating func emptyBatch() -> FrameBatch { spareBatch() ?? FrameBatch() }

  mutating func spareBatch() -> FrameBatch? {
    for place in spares.indices where isKnownUniquelyReferenced(&spares[place]) {
      let batch = spares.remove(at: place)
      batch.reset()
      return batch
    }
    return nil
  }
}

/// Passes jobs to the disk thread, one list at a time, and handles the results.
extension Replica {
  /// Handles the disk thread's results for the jobs of an effect `disk`.
  package func done(_ turn: DiskTurn, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      diskQueue.done(turn)
      if diskQueue.isStalled { setDiskStalled(false) }
      for case .failed(let error) in turn.results where diskQueue.failure == nil {
        diskQueue.failure = error
        // This effect comes before the answers to clients, so that the server's status then shows the failure
        // already.
        effects.append(.diskFailed(error))
      }
      for result in turn.results { done(result) }
      if budget.note(reserveUses: engine.reserve.timesUsed) { retention.due = self.now }
      guard !turn.left.isEmpty else { return }
      if core.canWithdraw {
        // This server is the only member, so no other has the entries. It withdraws them, and the clients may retry.
        diskQueue.jobs.removeAll(where: \.isForEntries)
        withdraw()
      } else if diskQueue.retry == nil {
        diskQueue.retry = self.now + settings.fullDiskRetry
      }
    }
  }

  /// Stops this replica as a failed write does: if its log has failed outside the disk thread, or after entries of a later
  /// version, which it cannot apply and must not acknowledge.
  func fence(_ error: CommitLogError) {
    guard diskQueue.failure == nil else { return }
    diskQueue.failure = error
    effects.append(.diskFailed(error))
    perform(core.handle(.diskFailed, at: now))
  }

  func startDisk() {
    if let jobs = diskQueue.takeReady(at: now) { effects.append(.disk(jobs)) }
  }

  /// Detects a stalled disk: a leader with a stalled disk must step down.
  func checkDisk() {
    if let retry = diskQueue.retry, retry <= now { diskQueue.retry = nil }
    guard let stall = diskStall, stall <= now else { return }
    setDiskStalled(true)
  }

  /// Time at which the disk counts as stalled if its jobs are not done by then; nil if it is idle or already stalled.
  private var diskStall: Instant? {
    diskQueue.isStalled ? nil : diskQueue.began.map { $0 + settings.slowDisk }
  }

  /// Time at which `checkDisk` must be called next.
  var diskDeadline: Instant { min(diskStall ?? .never, diskQueue.retry ?? .never) }

  private func setDiskStalled(_ isStalled: Bool) {
    diskQueue.isStalled = isStalled
    perform(core.handle(.diskStalled(isStalled), at: now))
  }
}
