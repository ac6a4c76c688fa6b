/// A binary heap of jobs, by their due time and then by offset. Growth never copies them all.
struct JobHeap: Sendable {
  private var jobs = ChunkedList<WaitingJob>()
  /// So many low bits of the due times do not count.
  private let ignoredBits: UInt64

  init(ignoredBits: UInt64) { self.ignoredBits = ignoredBits }

  var count: Int { jobs.numbers.count }
  var first: WaitingJob? { jobs.first }

  mutating func add(_ job: WaitingJob) {
    var place: Int = count
    jobs.append(job)
    while place > 0, case let parent = jobs[(place - 1) / 2], precedes(job, parent) {
      (jobs[place], place) = (parent, (place - 1) / 2)
    }
    jobs[place] = job
  }

  mutating func removeFirst() {
    let last: WaitingJob = jobs.removeLast()
    if count > 0 { sink(last, from: 0) }
  }

  mutating func removeAll(where isGone: (WaitingJob) -> Bool) {
    var place: Int = 0
    while place < count {
      if isGone(jobs[place]) {
        let last: WaitingJob = jobs.removeLast()
        if place < count { jobs[place] = last }
      } else {
        place += 1
      }
    }
    for place in (0..<count / 2).reversed() { sink(jobs[place], from: place) }
  }

  /// Takes time for each job that it counts.
  func dueCount(at time: UInt64, below place: Int = 0) -> Int {
    guard place < count, case let due = jobs[place].due, due >> ignoredBits <= time >> ignoredBits
    else { return 0 }
    return (due <= time ? 1 : 0) + dueCount(at: time, below: 2 * place + 1)
      + dueCount(at: time, below: 2 * place + 2)
  }

  private mutating func sink(_ job: WaitingJob, from start: Int) {
    var place: Int = start
    while case var child = 2 * place + 1, child < count {
      if child + 1 < count, precedes(jobs[child + 1], jobs[child]) { child += 1 }
      guard case let next = jobs[child], precedes(next, job) else { break }
      (jobs[place], place) = (next, child)
    }
    jobs[place] = job
  }

  private func precedes(_ job: WaitingJob, _ other: WaitingJob) -> Bool {
    (job.due &>> ignoredBits, job.place.offset) < (other.due &>> ignoredBits, other.place.offset)
  }
}
