import GroupCoordinator
import Replication
import LogState
import Raft
import SimulatedDisk
import TransactionCoordinator

/// Transactional producers that write to the logs of `KeyedClients`. They die, freeze past their timeout, and go on as zombies
/// beside their successors. Answers are lost, and requests of closed connections arrive late.
struct TransactionClients {
  static let ids: [String] = ["txn-a", "txn-b", "txn-c"]
  /// An operator aborts transactions of this id.
  static let abortedID: String = ids[0]
  /// Time between two calls of `step`, in nanoseconds.
  static let interval: UInt64 = 10_000_000
  private static let requestTimeout: UInt64 = 100_000_000

  var checker: TransactionChecker = TransactionChecker()
  /// Whether the producers only complete their transactions.
  var isEnding: Bool = false
  private var random: SeededRandom
  private var clients: [TransactionClient] = []
  private var travelling: [TransactionCall] = []
  private var unchecked: [TransactionCall] = []
  /// Counts clients, connections and jobs.
  private var lastNumber: UInt64 = 0

  init(seed: UInt64) { random = SeededRandom(seed: seed ^ 0x74_786E) }

  /// Checks the newly committed entries, the new answers, and the servers' states.
  mutating func check(_ oracle: Oracle, _ servers: [Replica<SimulatedDisk>]) throws {
    try checker.follow(oracle)
    for call in unchecked { try checker.check(call) }
    unchecked.removeAll { $0.answer != nil || $0.connection.server == nil }
    for server in servers { try checker.check(server.applied) }
  }

  /// Returns the requests that arrive now. `check` must have seen all answers.
  /// - Parameter servers: those that are neither down nor frozen.
  mutating func step(_ servers: [Replica<SimulatedDisk>], hasFaults: Bool, at now: UInt64)
    -> [TransactionCall]
  {
    for id in Self.ids
    where !clients.contains(where: { $0.id == id }) || hasFaults && random.oneIn(150) {
      // The newest acts first, so that a zombie's request can arrive while its fencing is uncommitted.
      clients.insert(TransactionClient(id, number: newNumber()), at: 0)
    }
    let leaders: [Replica<SimulatedDisk>] = servers.filter { $0.core.role == .leader }
    for client in clients {
      receive(client, hasFaults: hasFaults, at: now)
      guard client.awaited == nil, !client.hasEnded, client.due <= now else { continue }
      if client.connection.server == nil { connect(client, to: leaders) }
      send(client, hasFaults: hasFaults, at: now)
    }
    clients.removeAll(where: \.hasEnded)
    if hasFaults, !clients.isEmpty, random.oneIn(300) {
      clients.remove(at: random.below(clients.count))
    }
    if hasFaults, random.oneIn(150) {
      let admin: TransactionClient = TransactionClient(Self.abortedID, number: 0)
      connect(admin, to: leaders)
      travelling.append(TransactionCall(.coordinate(.abort), of: admin))
    }
    func arrives(_ call: TransactionCall) -> Bool {
      call.arrival <= now && servers.contains { $0 === call.connection.server }
    }
    let arrived: [TransactionCall] = travelling.filter(arrives)
    travelling.removeAll { arrives($0) || $0.connection.server == nil }
    unchecked += arrived
    return arrived
  }

  private mutating func newNumber() -> UInt64 {
    lastNumber += 1
    return lastNumber
  }

  private mutating func connect(_ client: TransactionClient, to leaders: [Replica<SimulatedDisk>]) {
    guard !leaders.isEmpty else { return }
    let server: Replica<SimulatedDisk> = leaders[random.below(leaders.count)]
    client.connection = TransactionCall.Connection(
      server: server, stamp: ConnectionStamp(term: server.core.hard.term, number: newNumber()))
  }

  private mutating func receive(_ client: TransactionClient, hasFaults: Bool, at now: UInt64) {
    guard let call = client.awaited, call.answer != nil || client.due <= now else { return }
    let isLost: Bool = hasFaults && random.oneIn(20)
    client.answered(isLost ? .retriable : call.answer ?? .retriable)
    if hasFaults, random.oneIn(2) { client.giveUpOpening() }
    client.due = hasFaults && random.oneIn(120) ? now + random.below(3 * Plan.second) : now
  }

  private mutating func send(_ client: TransactionClient, hasFaults: Bool, at now: UInt64) {
    guard let server = client.connection.server else { return }
    if client.steps.isEmpty, !isEnding, let producer = client.producer {
      let logs: [NamedLog] = KeyedClients.logs.compactMap { server.applied.logs[$0] }
      guard !logs.isEmpty else { return }
      let job: TransactionJob = TransactionJob(newNumber(), at: now)
      checker.jobs[producer] = job
      client.begin(job, in: logs, &random)
    }
    guard let call = client.call() else { return }
    if hasFaults, random.oneIn(12) {
      call.arrival = now + random.below(random.oneIn(5) ? 3 * Plan.second : 3 * Self.requestTimeout)
    }
    client.due = now + (hasFaults ? Self.requestTimeout : Plan.second / 2)
    travelling.append(call)
  }
}
