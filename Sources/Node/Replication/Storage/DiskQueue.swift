import Raft
import CommitLog

/// The queue of jobs for the disk thread. The thread takes all waiting jobs at once when it is free.
final class DiskQueue {
  private var jobs: [DiskJob] = []
  /// When the disk thread started its current jobs; nil while it is idle.
  private(set) var began: Instant?
  /// Whether the current jobs have taken longer than `slowDisk`.
  private(set) var isStalled = false
  /// Time of the next attempt after a write found the disk full. Until then, only term and vote are written.
  private var retry: Instant?
  /// The error of the last write that found the disk full; nil once a write has succeeded.
  private(set) var diskFullError: CommitLogError?
  /// Whether jobs wait that have found the disk full.
  private(set) var isBlocked = false
  /// The error that has stopped this replica until a restart: a failed write, or entries of a later version.
  private(set) var failure: CommitLogError?
  /// Whether another server has led since the disk has failed, or begun to hang. The cluster then goes on without this one.
  private(set) var isLeftBehind: Bool = false
  /// Up to two written batches whose memory can be reused. One is not enough, because the disk thread may still refer
  /// to the last batch for a moment after it has reported the write.
  private var spares: [FrameBatch] = []
  private let slowDisk: UInt64
  private let fullDiskRetry: UInt64

  init(_ settings: ReplicaSettings) {
    (slowDisk, fullDiskRetry) = (settings.slowDisk, settings.fullDiskRetry)
  }

  var isHealthy: Bool { !isStalled && diskFullError == nil && failure == nil }
  var isBusy: Bool { began != nil }
  /// Time at which `tick` must be called next.
  var deadline: Instant { min(stall, retry ?? .never) }
  /// Time at which the disk counts as stalled if its jobs are not done by then.
  private var stall: Instant { isStalled ? .never : began.map { $0 + slowDisk } ?? .never }

  func add(_ job: DiskJob) { jobs.append(job) }

  func heardLeader() { isLeftBehind = isStalled || failure != nil }

  /// Returns whether the disk counts as stalled from now on.
  func tick(at now: Instant) -> Bool {
    if retry ?? .never <= now { retry = nil }
    guard stall <= now else { return false }
    isStalled = true
    return true
  }

  /// Returns whether this is the first failure, which is the one that is kept.
  func fail(_ error: CommitLogError) -> Bool {
    guard failure == nil else { return false }
    failure = error
    return true
  }

  /// Holds back the jobs that have found the disk full, and those behind them.
  func retryLater(at now: Instant) { retry = retry ?? now + fullDiskRetry }

  /// Whether entries wait for space, and no other job depends on them.
  var mayDropEntries: Bool {
    isBlocked && !isBusy && jobs.allSatisfy { $0.isForEntries || $0.isSave || $0.isInstallation }
  }

  func dropEntries() { jobs.removeAll(where: \.isForEntries) }

  /// For a follower that has dropped its entries: it may catch up by a snapshot, without another write.
  func forgetError() { diskFullError = nil }

  /// The entries that have found the disk full are withdrawn.
  func unblock() { isBlocked = false }

  /// Removes and returns the jobs that the disk thread can do now; nil if it is busy or there are none.
  @inline(__always)
  func takeReady(at now: Instant) -> [DiskJob]? {
    guard began == nil, !jobs.isEmpty else { return nil }
    let ready: [DiskJob] = retry == nil ? exchange(&jobs, with: []) : takeSaves()
    guard !ready.isEmpty else { return nil }
    began = now
    return ready
  }

  private func takeSaves() -> [DiskJob] {
    defer { jobs.removeAll(where: \.isSave) }
    return jobs.filter(\.isSave)
  }

  /// Records the results of the disk thread. Jobs that were not done because the disk was full are the next ones again.
  func done(_ turn: DiskTurn) {
    (began, isStalled, isLeftBehind) = (nil, false, isLeftBehind && failure != nil)
    if let why = turn.diskFullError {
      (diskFullError, isBlocked) = (why, true)
    } else if turn.results.contains(where: \.isWritten) {
      (diskFullError, isBlocked) = (nil, false)
    }
    if case .written(_, let batch)? = turn.results.last, spares.count < 2 { spares.append(batch) }
    if !turn.left.isEmpty { jobs = turn.left + jobs }
  }

  /// An empty batch. Reuses the memory of a written one if nothing else refers to it.
  func emptyBatch() -> FrameBatch { spareBatch() ?? FrameBatch() }

  func spareBatch() -> FrameBatch? {
    for place in spares.indices where isKnownUniquelyReferenced(&spares[place]) {
      let batch = spares.remove(at: place)
      batch.reset()
      return batch
    }
    return nil
  }
}
