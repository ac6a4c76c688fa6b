/// Which job of a queue comes next: the one that has been due for the longest time, apart from the order of `JobBacklog`.
///
/// It may have jobs that are gone, and the caller skips them. Of the plain jobs, those without an id or a delay, it has only the next few.
package struct JobSchedule: Sendable {
  /// By offset.
  private var plain: ArraySlice<WaitingJob> = []
  /// The jobs with an id that are due at once, by offset.
  private var identified = ChunkedList<WaitingJob>()
  private var timed = JobHeap()
  private var backlog = JobBacklog()
  /// The due times of the timed jobs that are gone, by offset.
  private var withdrawn: [UInt64: UInt64] = [:]

  package init() {}

  package var plainCount: Int { plain.count }
  package var firstPlainOffset: UInt64? { plain.first?.place.offset }

  /// When `first` or `sortBacklog` must be called again, if that is after `time`.
  package func nextDue(after time: UInt64) -> UInt64? {
    if let job = backlog.first, job.due > time { return time + 1 }
    return timed.first.flatMap { $0.due > time ? $0.due : nil }
  }

  package mutating func addPlain(_ jobs: [WaitingJob]) { plain = (Array(plain) + jobs)[...] }

  package mutating func add(_ job: WaitingJob) {
    if job.isImmediate { identified.append(job) } else { timed.add(job) }
  }

  /// Moves `step` timed jobs to the backlog, if so many are due. Returns whether it has.
  package mutating func sortBacklog(at time: UInt64, step: Int) -> Bool {
    for _ in 0..<step {
      // After the clock has gone back, such a job would hide due ones.
      guard let job = backlog.first, job.due > time else { break }
      backlog.removeFirst()
      timed.add(job)
    }
    guard timed.count >= step, timed.dueCount(at: time, upTo: step) == step else { return false }
    backlog.add((0..<step).compactMap { _ in timed.removeDue(at: time) })
    return true
  }

  /// The job that `removeFirst` removes; nil if none is due.
  package func first(at time: UInt64) -> WaitingJob? {
    var first: WaitingJob? = plain.first
    if let job = identified.first, first.map(job.precedes) != false { first = job }
    if let job = backlog.first, job.due <= time, first.map(job.precedes) != false { first = job }
    if let job = timed.first, job.due <= time, first.map(job.precedes) != false { first = job }
    return first
  }

  /// - Parameter job: from `first`.
  package mutating func removeFirst(_ job: WaitingJob) {
    guard !job.isImmediate else {
      return job.id == .missing ? plain.removeFirst(1) : identified.removeFirst()
    }
    if !withdrawn.isEmpty, withdrawn[job.place.offset] == job.due {
      withdrawn[job.place.offset] = nil
    }
    if backlog.first == job { backlog.removeFirst() } else { timed.removeFirst() }
  }

  /// Notes that a timed job is gone. So a cancelled job that was due in a year is not counted, and keeps no memory.
  package mutating func withdraw(_ offset: UInt64, due: UInt64) {
    withdrawn[offset] = due
    guard withdrawn.count > (timed.count + backlog.count) / 4 else { return }
    let gone: [UInt64: UInt64] = exchange(&withdrawn, with: [:])
    timed.removeAll { gone[$0.place.offset] != nil }
    backlog.removeAll { gone[$0.place.offset] != nil }
  }

  /// How many jobs are not due yet.
  package func delayedCount(at time: UInt64) -> Int {
    let waiting: Int = timed.count - timed.dueCount(at: time) + backlog.delayedCount(at: time)
    return max(0, waiting - withdrawn.values.count { $0 > time })
  }
}

extension WaitingJob {
  func precedes(_ other: WaitingJob) -> Bool {
    due < other.due || due == other.due && place.offset < other.place.offset
  }
}
