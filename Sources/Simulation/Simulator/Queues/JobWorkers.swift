import QueueCoordinator
import Raft

/// The workers of the queues, and their network. Workers are killed, frozen, stopped and added; their calls and the answers
/// are late, lost and doubled.
struct JobWorkers {
  /// For each queue.
  private static let sizes: ClosedRange<Int> = 2...4
  /// The longest freeze or delay, in nanoseconds: three leases.
  private static let maxDelay: UInt64 = 1_500_000_000

  var hasFaults: Bool = true
  private let book: JobBook
  private var random: SeededRandom
  private var workers: [JobWorker] = []
  private var started: UInt64 = 0
  private var calls: [QueueCall] = []
  private var answers: [QueueCall] = []

  init(_ book: JobBook, random: SeededRandom) { (self.book, self.random) = (book, random) }

  /// Lets each worker act. Returns the calls that reach the cluster now.
  mutating func step(_ checker: QueueChecker, at now: UInt64, time: UInt64) -> [QueueCall] {
    for queue in checker.queues.keys.sorted() {
      let count: Int = workers.count { $0.queue == queue }
      guard count < Self.sizes.lowerBound || count < Self.sizes.upperBound && random.oneIn(200)
      else { continue }
      started += 1
      workers.append(JobWorker(started, of: queue, book, random: random.fork()))
    }
    if hasFaults, !workers.isEmpty, random.oneIn(50) { injectFault(at: now) }
    for place in workers.indices where workers[place].frozenUntil <= now {
      let instance: UInt64 = workers[place].instance
      for call in Self.take(&answers, at: now, where: { $0.work?.instance == instance }) {
        workers[place].answered(
          call, checker.queues[workers[place].queue], at: now, hasFaults: hasFaults)
      }
      for call in workers[place].act(at: now, time: time, hasFaults: hasFaults) {
        send(call, at: now)
      }
    }
    workers.removeAll(where: \.hasEnded)
    answers.removeAll { $0.due + Self.maxDelay < now }
    return Self.take(&calls, at: now) { _ in true }
  }

  mutating func answered(_ call: QueueCall, at now: UInt64) {
    guard let delay = delay() else { return }
    call.due = now + delay
    answers.append(call)
  }

  private mutating func send(_ call: QueueCall, at now: UInt64) {
    if hasFaults, random.oneIn(25), let asked = call.asked {
      let copy = QueueCall(asked)
      (copy.number, copy.due) = (call.number, now + random.below(Self.maxDelay))
      calls.append(copy)
    }
    guard let delay = delay() else { return }
    call.due = now + delay
    calls.append(call)
  }

  /// Of 40 messages, two are lost, and one is late.
  private mutating func delay() -> UInt64? {
    let fate: Int = hasFaults ? random.below(40) : .max
    return fate < 2 ? nil : fate == 2 ? random.below(Self.maxDelay) : 0
  }

  private static func take(
    _ all: inout [QueueCall], at now: UInt64, where isWanted: (QueueCall) -> Bool
  )
    -> [QueueCall]
  {
    defer { all.removeAll { $0.due <= now && isWanted($0) } }
    return all.filter { $0.due <= now && isWanted($0) }
  }

  private mutating func injectFault(at now: UInt64) {
    let place: Int = random.below(workers.count)
    switch random.below(3) {
    case 0: workers.remove(at: place)
    case 1: workers[place].wantsToLeave = true
    default: workers[place].frozenUntil = now + random.below(Self.maxDelay)
    }
  }
}
