/// A heap of jobs, by their due time and then by offset. Growth never copies them all.
struct JobHeap: Sendable {
  /// The children of a job. Each level of a large heap misses the processor's cache.
  private static let width: Int = 4

  private var jobs = ChunkedList<WaitingJob>()

  var count: Int { jobs.numbers.count }
  var first: WaitingJob? { jobs.first }

  mutating func add(_ job: WaitingJob) {
    var place: Int = count
    jobs.append(job)
    while place > 0, case let parent = (place - 1) / Self.width, job.precedes(jobs[parent]) {
      (jobs[place], place) = (jobs[parent], parent)
    }
    jobs[place] = job
  }

  mutating func removeFirst() {
    let last: WaitingJob = jobs.removeLast()
    if count > 0 { sink(last, from: 0) }
  }

  /// Removes any job that is due. The last one costs least.
  mutating func removeDue(at time: UInt64) -> WaitingJob? {
    guard let first, first.due <= time else { return nil }
    if jobs[count - 1].due <= time { return jobs.removeLast() }
    removeFirst()
    return first
  }

  mutating func removeLast() -> WaitingJob { jobs.removeLast() }

  /// Keeps the first `limit` jobs that are wanted in `found`, which is sorted.
  func collect(
    _ limit: Int, in found: inout [WaitingJob], below place: Int = 0,
    where isWanted: (WaitingJob) -> Bool
  ) {
    guard place < count, case let job = jobs[place],
      found.count < limit || found.last.map(job.precedes) == true
    else { return }
    if isWanted(job) { found.insert(job, at: found.firstIndex(where: job.precedes) ?? found.count) }
    if found.count > limit { found.removeLast() }
    for child in children(of: place) { collect(limit, in: &found, below: child, where: isWanted) }
  }

  /// Takes time for each job that it counts.
  func dueCount(at time: UInt64, upTo limit: Int = .max, below place: Int = 0) -> Int {
    guard limit > 0, place < count, jobs[place].due <= time else { return 0 }
    return children(of: place).reduce(1) { $0 + dueCount(at: time, upTo: limit - $0, below: $1) }
  }

  private mutating func sink(_ job: WaitingJob, from start: Int) {
    var place: Int = start
    while true {
      var (least, from): (WaitingJob, Int) = (job, place)
      for child in children(of: place) {
        if case let other = jobs[child], other.precedes(least) { (least, from) = (other, child) }
      }
      jobs[place] = least
      guard exchange(&place, with: from) != from else { return }
    }
  }

  private func children(of place: Int) -> Range<Int> {
    min(count, Self.width * place + 1)..<min(count, Self.width * (place + 1) + 1)
  }
}
