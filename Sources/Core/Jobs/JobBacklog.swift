/// Timed jobs that are due. Those of about eight seconds come by offset, or each would decompress a block of its own.
struct JobBacklog: Sendable {
  /// Each is sorted, and none is empty. They are sorted by their first jobs, with the next job in the last run.
  private var runs: [ArraySlice<WaitingJob>] = []
  private(set) var count: Int = 0
  /// No job is due later.
  private var latest: UInt64 = 0

  var first: WaitingJob? { runs.last?.first }

  mutating func add(_ jobs: [WaitingJob]) {
    latest = jobs.reduce(count == 0 ? 0 : latest) { max($0, $1.due) }
    count += jobs.count
    insert(jobs.sorted(by: Self.precedes)[...])
  }

  mutating func removeFirst() {
    count -= 1
    insert(runs.removeLast().dropFirst())
  }

  /// How many jobs are not due any more, because the clock has gone back.
  func delayedCount(at time: UInt64) -> Int {
    time >= latest ? 0 : runs.reduce(0) { $0 + $1.count { $0.due > time } }
  }

  private mutating func insert(_ run: ArraySlice<WaitingJob>) {
    guard let job = run.first else { return }
    var (low, high): (Int, Int) = (0, runs.count)
    while low < high {
      let middle: Int = (low + high) / 2
      if runs[middle].first.map({ Self.precedes(job, $0) }) == true {
        low = middle + 1
      } else {
        high = middle
      }
    }
    runs.insert(run, at: low)
  }

  private static func precedes(_ job: WaitingJob, _ other: WaitingJob) -> Bool {
    (job.due >> 33, job.place.offset) < (other.due >> 33, other.place.offset)
  }
}
