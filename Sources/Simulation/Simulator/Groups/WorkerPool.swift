import Replication
import Raft

/// The workers of the group, and their network. Workers are killed, frozen, stopped and added; their calls and the answers
/// are late, lost and doubled.
struct WorkerPool {
  struct Message {
    /// Identifies the process.
    let sender: Int
    let call: GroupWorker.Call
    /// Nil on the way to the leader.
    var outcome: CommandOutcome?
  }

  private struct Process {
    let id: Int
    var worker: GroupWorker
    var frozenUntil: UInt64 = 0
  }

  private static let sizes = 2...5
  /// The longest freeze or delay, in nanoseconds: three sessions.
  private static let maxDelay: UInt64 = 1_500_000_000

  private let job: GroupJob
  private var random: SeededRandom
  private var processes: [Process] = []
  private var started = 0
  private var messages: [(due: UInt64, message: Message)] = []
  private var hasFaults = true

  init(_ job: GroupJob, random: SeededRandom) { (self.job, self.random) = (job, random) }

  mutating func heal() { hasFaults = false }

  /// Lets each worker act. Returns the calls that reach the cluster now.
  mutating func step(at now: UInt64, read: GroupWorker.Read) -> [Message] {
    while processes.count < Self.sizes.lowerBound { start() }
    if hasFaults, random.oneIn(50) { injectFault(at: now) }
    for place in processes.indices where processes[place].frozenUntil <= now {
      let id = processes[place].id
      for answer in take(at: now, where: { $0.sender == id && $0.outcome != nil }) {
        if let outcome = answer.outcome { processes[place].worker.answered(answer.call, outcome) }
      }
      for call in processes[place].worker.act(at: now, read: read) {
        send(Message(sender: id, call: call), at: now)
      }
    }
    processes.removeAll(where: \.worker.isDead)
    messages.removeAll { $0.due + Self.maxDelay < now && $0.message.outcome != nil }
    return take(at: now) { $0.outcome == nil }
  }

  mutating func send(_ message: Message, at now: UInt64) {
    let fate = hasFaults ? random.below(40) : .max
    // Of 40 messages, two are lost, one is late, and one arrives twice.
    if fate == 2 || fate == 3 { messages.append((now + random.below(Self.maxDelay), message)) }
    if fate >= 3 { messages.append((now, message)) }
  }

  private mutating func take(at now: UInt64, where isWanted: (Message) -> Bool) -> [Message] {
    defer { messages.removeAll { $0.due <= now && isWanted($0.message) } }
    return messages.filter { $0.due <= now && isWanted($0.message) }.map(\.message)
  }

  private mutating func start(as name: String? = nil) {
    started += 1
    processes.append(
      Process(id: started, worker: GroupWorker(name ?? "w\(started)", job, random: random.fork())))
  }

  private mutating func injectFault(at now: UInt64) {
    let place = random.below(processes.count)
    let (id, worker) = (processes[place].id, processes[place].worker)
    switch random.below(10) {
    case 0: processes.remove(at: place)
    case 1: start(as: processes.remove(at: place).worker.name)
    case 2: send(Message(sender: processes.remove(at: place).id, call: worker.leave), at: now)
    case 3: send(Message(sender: id, call: worker.overdueHeartbeat), at: now)
    case 4...6: processes[place].frozenUntil = now + random.below(Self.maxDelay)
    default: if processes.count < Self.sizes.upperBound { start() }
    }
  }
}
