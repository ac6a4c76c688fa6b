/// Which job of a queue comes next: the one that has been due for the longest time.
///
/// It may have jobs that are gone, and the caller skips them. Of the plain jobs, those without an id or a delay, it has only the next few.
package struct JobSchedule: Sendable {
  /// By offset.
  private var plain: ArraySlice<WaitingJob> = []
  /// The jobs with an id that are due at once, by offset.
  private var identified = ChunkedList<WaitingJob>()
  /// A binary heap, with the earliest job first.
  private var timed: [WaitingJob] = []
  /// The due times of the jobs in `timed` that are gone, by offset.
  private var withdrawn: [UInt64: UInt64] = [:]

  package init() {}

  package var plainCount: Int { plain.count }
  package var firstPlainOffset: UInt64? { plain.first?.place.offset }
  /// When the next timed job is due.
  package var nextDue: UInt64? { timed.first?.due }

  package mutating func addPlain(_ jobs: [WaitingJob]) { plain = (Array(plain) + jobs)[...] }

  package mutating func add(_ job: WaitingJob) {
    guard !job.isImmediate else { return identified.append(job) }
    timed.append(job)
    timed.withUnsafeMutableBufferPointer { heap in
      var place: Int = heap.count - 1
      while place > 0, job.precedes(heap[(place - 1) / 2]) {
        (heap[place], place) = (heap[(place - 1) / 2], (place - 1) / 2)
      }
      heap[place] = job
    }
  }

  /// The job that `removeFirst` removes; nil if none is due.
  package func first(at time: UInt64) -> WaitingJob? {
    var first: WaitingJob? = plain.first
    if let job = identified.first, first.map(job.precedes) != false { first = job }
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
    timed.swapAt(0, timed.count - 1)
    timed.removeLast()
    sink(0)
    if timed.capacity > 4 * timed.count + 1_024 { timed = timed.map(\.self) }
  }

  /// Notes that a timed job is gone. So a cancelled job that was due in a year is not counted, and keeps no memory.
  package mutating func withdraw(_ offset: UInt64, due: UInt64) {
    withdrawn[offset] = due
    guard withdrawn.count > timed.count / 4 else { return }
    timed.removeAll { [withdrawn] in withdrawn[$0.place.offset] != nil }
    withdrawn = [:]
    for place in (0..<timed.count / 2).reversed() { sink(place) }
  }

  /// How many jobs are not due yet. Takes time for each timed one that is due.
  package func delayedCount(at time: UInt64) -> Int {
    func due(below place: Int) -> Int {
      guard place < timed.count, timed[place].due <= time else { return 0 }
      return 1 + due(below: 2 * place + 1) + due(below: 2 * place + 2)
    }
    return max(0, timed.count - due(below: 0) - withdrawn.values.count { $0 > time })
  }

  private mutating func sink(_ start: Int) {
    timed.withUnsafeMutableBufferPointer { heap in
      var place: Int = start
      while case var child = 2 * place + 1, child < heap.count {
        if child + 1 < heap.count, heap[child + 1].precedes(heap[child]) { child += 1 }
        guard heap[child].precedes(heap[place]) else { break }
        heap.swapAt(place, child)
        place = child
      }
    }
  }
}

extension WaitingJob {
  fileprivate func precedes(_ other: WaitingJob) -> Bool {
    due < other.due || due == other.due && place.offset < other.place.offset
  }
}
