/// Which job of a queue comes next: the one that has been due for the longest time, apart from the order of `JobBacklog`.
///
/// It may have jobs that are gone or withdrawn, and the caller skips them. Of the plain jobs, those without an id or a delay, it has only the next few.
package struct JobSchedule: Sendable {
  /// By offset.
  private var plain: ArraySlice<WaitingJob> = []
  /// The jobs with an id that are due at once, by offset.
  private var identified = ChunkedList<WaitingJob>()
  private var delayed = TimedJobs()
  /// The jobs that have a note. On a full disk they go on while the others wait.
  private var retries = TimedJobs()
  /// Due jobs whose records cannot be read at present.
  private var aside = ChunkedList<WaitingJob>()

  package init() {}

  package var plainCount: Int { plain.count }
  package var firstPlainOffset: UInt64? { plain.first?.place.offset }

  /// When `first` or `sortBacklog` must be called again, if that is after `time`.
  package func nextDue(after time: UInt64) -> UInt64? {
    let next: UInt64 = min(delayed.nextDue(after: time), retries.nextDue(after: time))
    return next < .max ? next : nil
  }

  package mutating func addPlain(_ jobs: [WaitingJob]) { plain = (Array(plain) + jobs)[...] }

  package mutating func add(_ job: WaitingJob) {
    switch job.kind {
    case .immediate: identified.append(job)
    case .delayed: delayed.add(job)
    case .retry: retries.add(job)
    }
  }

  /// Moves `step` timed jobs to a backlog, if so many are due. Returns whether it has.
  package mutating func sortBacklog(at time: UInt64, step: Int) -> Bool {
    delayed.sortBacklog(at: time, step: step) || retries.sortBacklog(at: time, step: step)
  }

  /// Takes a step to free the memory of withdrawn jobs. Returns whether there may be more.
  package mutating func sweep(step: Int) -> Bool {
    delayed.sweep(step: step) || retries.sweep(step: step)
  }

  /// Sets the next jobs aside while their offsets are before `end`, or with 0, brings them back. Returns whether it has moved `step` jobs.
  package mutating func setAside(before end: UInt64, at time: UInt64, step: Int) -> Bool {
    for _ in 0..<step {
      if end == 0 {
        guard var job = aside.first else { return false }
        aside.removeFirst()
        // The lists of immediate jobs take none out of order.
        if job.kind == .immediate { job.kind = .delayed }
        add(job)
      } else {
        guard let job = first(at: time, before: end) else { return false }
        if removeFirst(job) { aside.append(job) }
      }
    }
    return true
  }

  /// The next job, or else the next retry, if its offset is before `end`.
  package func first(at time: UInt64, before end: UInt64) -> WaitingJob? {
    guard end > 0, let job = first(at: time) else { return nil }
    guard job.place.offset >= end else { return job }
    return first(at: time, onlyRetries: true).flatMap { $0.place.offset < end ? $0 : nil }
  }

  /// The job that `removeFirst` removes; nil if none is due.
  package func first(at time: UInt64, onlyRetries: Bool = false) -> WaitingJob? {
    guard !onlyRetries else { return retries.first(at: time, or: nil) }
    var first: WaitingJob? = plain.first
    if let job = identified.first, first.map(job.precedes) != false { first = job }
    return retries.first(at: time, or: delayed.first(at: time, or: first))
  }

  /// As `first`, but removes the jobs before it that are gone or withdrawn. Nil also if there are more than `limit` of those.
  package mutating func firstWaiting(
    at time: UInt64, onlyRetries: Bool, removingAtMost limit: Int,
    isGone: (_ offset: UInt64) -> Bool
  ) -> WaitingJob? {
    for _ in 0..<limit {
      guard let job = first(at: time, onlyRetries: onlyRetries) else { return nil }
      guard isGone(job.place.offset) || isWithdrawn(job) else { return job }
      removeFirst(job)
    }
    return nil
  }

  /// Returns false if the job was withdrawn.
  /// - Parameter job: from `first`.
  @discardableResult package mutating func removeFirst(_ job: WaitingJob) -> Bool {
    switch job.kind {
    case .immediate:
      if job.id == .missing { plain.removeFirst(1) } else { identified.removeFirst() }
    case .delayed: return delayed.removeFirst(job)
    case .retry: return retries.removeFirst(job)
    }
    return true
  }

  /// Notes that a timed job is gone, or has a new time. So one that was due in a year is not counted, and keeps no memory.
  package mutating func withdraw(_ job: WaitingJob) {
    if job.kind == .retry { retries.withdraw(job) }
    if job.kind == .delayed { delayed.withdraw(job) }
  }

  package func isWithdrawn(_ job: WaitingJob) -> Bool {
    job.kind == .retry ? retries.isWithdrawn(job) : delayed.isWithdrawn(job)
  }

  /// How many jobs are not due yet.
  package func delayedCount(at time: UInt64) -> Int {
    delayed.delayedCount(at: time) + retries.delayedCount(at: time)
  }

  /// The first jobs that are not due yet, by due time.
  package func upcoming(at time: UInt64, limit: Int) -> [WaitingJob] {
    var found: [WaitingJob] = []
    for jobs in [delayed, retries] { jobs.collect(limit, after: time, in: &found) }
    return found
  }
}

extension WaitingJob {
  func precedes(_ other: WaitingJob) -> Bool {
    due < other.due || due == other.due && place.offset < other.place.offset
  }
}
