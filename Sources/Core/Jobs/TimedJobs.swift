/// Jobs with a due time. The one that has been due longest comes next, apart from the order of `JobBacklog`.
struct TimedJobs: Sendable {
  /// A job may have had several retries, but only one delay.
  private struct Key: Hashable {
    let offset: UInt64
    let due: UInt64

    init(_ job: WaitingJob) {
      offset = job.place.offset
      due = job.kind == .retry ? job.due : 0
    }
  }

  private var heap = JobHeap()
  /// An earlier `heap`, which `sweep` empties.
  private var old = JobHeap()
  private var backlog = JobBacklog()
  /// The due times of the jobs that are still here, but no longer count.
  private var withdrawn: [Key: UInt64] = [:]
  private var withdrawnSinceSweep: Int = 0
  /// The due times of the jobs that are moved, by offset. A caller of `withdraw` has only their records.
  private var moved: [UInt64: UInt64] = [:]

  /// When `first` or `sortBacklog` must be called again; `.max` if not after `time`.
  func nextDue(after time: UInt64) -> UInt64 {
    if let job = backlog.first, job.due > time { return time + 1 }
    let next: UInt64 = min(heap.first?.due ?? .max, old.first?.due ?? .max)
    return next > time ? next : .max
  }

  /// An equal job that was withdrawn counts again in its place.
  mutating func add(_ job: WaitingJob) {
    guard !forget(job) else { return }
    if job.isMoved { moved[job.place.offset] = job.due }
    heap.add(job)
  }

  mutating func withdraw(_ job: WaitingJob) {
    withdrawn[Key(job)] = moved[job.place.offset] ?? job.due
    withdrawnSinceSweep += 1
  }

  func isWithdrawn(_ job: WaitingJob) -> Bool { !withdrawn.isEmpty && withdrawn[Key(job)] != nil }

  /// Frees the memory of withdrawn jobs, by moving up to `step` jobs to a new heap. Returns whether there may be more.
  mutating func sweep(step: Int) -> Bool {
    if old.count == 0 {
      guard withdrawnSinceSweep > heap.count / 4 else { return false }
      old = exchange(&heap, with: JobHeap())
      withdrawnSinceSweep = 0
    }
    for _ in 0..<min(step, old.count) { add(old.removeLast()) }
    return true
  }

  /// Moves `step` jobs to the backlog, if so many are due. Returns whether it has.
  mutating func sortBacklog(at time: UInt64, step: Int) -> Bool {
    for _ in 0..<step {
      // After the clock has gone back, such a job would hide due ones.
      guard let job = backlog.first, job.due > time else { break }
      backlog.removeFirst()
      heap.add(job)
    }
    guard heap.count >= step, heap.dueCount(at: time, upTo: step) == step else { return false }
    backlog.add((0..<step).compactMap { _ in heap.removeDue(at: time) })
    return true
  }

  /// The first of the due jobs and `other`.
  func first(at time: UInt64, or other: WaitingJob?) -> WaitingJob? {
    var first: WaitingJob? = other
    if let job = backlog.first, job.due <= time, first.map(job.precedes) != false { first = job }
    if let job = heap.first, job.due <= time, first.map(job.precedes) != false { first = job }
    if let job = old.first, job.due <= time, first.map(job.precedes) != false { first = job }
    return first
  }

  /// Returns false if the job was withdrawn.
  /// - Parameter job: from `first`.
  mutating func removeFirst(_ job: WaitingJob) -> Bool {
    switch job {
    case backlog.first: backlog.removeFirst()
    case heap.first: heap.removeFirst()
    default: old.removeFirst()
    }
    return !forget(job)
  }

  /// How many jobs are not due yet.
  func delayedCount(at time: UInt64) -> Int {
    let inHeaps: Int = heap.count + old.count - heap.dueCount(at: time) - old.dueCount(at: time)
    return max(0, inHeaps + backlog.delayedCount(at: time) - withdrawn.values.count { $0 > time })
  }

  /// Keeps the first `limit` jobs that are not due yet in `found`, which is sorted.
  func collect(_ limit: Int, after time: UInt64, in found: inout [WaitingJob]) {
    for jobs in [heap, old] {
      jobs.collect(limit, in: &found) { $0.due > time && !isWithdrawn($0) }
    }
  }

  /// Returns whether the job was withdrawn.
  private mutating func forget(_ job: WaitingJob) -> Bool {
    if job.isMoved { moved[job.place.offset] = nil }
    guard !withdrawn.isEmpty, withdrawn.removeValue(forKey: Key(job)) != nil else { return false }
    if withdrawn.isEmpty { withdrawn = [:] }
    return true
  }
}
