/// Jobs with a due time. The one that has been due longest comes next, apart from the order of `JobBacklog`.
struct TimedJobs: Sendable {
  private var heap = JobHeap()
  private var backlog = JobBacklog()

  var count: Int { heap.count + backlog.count }

  /// When `first` or `sortBacklog` must be called again; `.max` if not after `time`.
  func nextDue(after time: UInt64) -> UInt64 {
    if let job = backlog.first, job.due > time { return time + 1 }
    guard let job = heap.first, job.due > time else { return .max }
    return job.due
  }

  mutating func add(_ job: WaitingJob) { heap.add(job) }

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
    return first
  }

  /// - Parameter job: from `first`.
  mutating func removeFirst(_ job: WaitingJob) {
    if backlog.first == job { backlog.removeFirst() } else { heap.removeFirst() }
  }

  mutating func removeAll(where isGone: (WaitingJob) -> Bool) {
    heap.removeAll(where: isGone)
    backlog.removeAll(where: isGone)
  }

  /// How many jobs are not due yet.
  func delayedCount(at time: UInt64) -> Int {
    heap.count - heap.dueCount(at: time) + backlog.delayedCount(at: time)
  }
}
