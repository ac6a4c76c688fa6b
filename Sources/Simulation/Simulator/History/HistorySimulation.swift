import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

/// A run of the profile `history`: the cluster goes back to earlier states again and again, while its clients live on
/// (rule 49). It is separate from `Simulation`, whose oracle requires that no committed entry is ever lost.
final class HistorySimulation {
  /// What is left after a disaster.
  private struct Remains {
    let backup: [UInt8]
    /// Those of a bare majority, the leader's first.
    let disks: [SimulatedDisk]
    let contents: HistoryClients.Contents
    let group: GroupChecker
    let transactions: HistoryTransactions?
    let queues: HistoryQueues?
    let guards: HistoryGuards?
  }

  private static let requestsPerRound = 50
  /// By how many seconds all clocks may be off in the profile `queues`.
  private static let clockErrors: [Int64] = [0, 0, 0, -25, 3_600, 36_000, 360_000]

  private let options: Simulation.Options
  private let draws: Draws
  private let cluster: HistoryCluster
  private var clients: HistoryClients
  private var group: GroupClients
  /// Takes the group's place in the profile `transactions`.
  private var transactions: HistoryTransactions?
  /// The same in the profiles `queues` and `guards`.
  private var queues: HistoryQueues?
  private var guards: HistoryGuards?
  private var random: SeededRandom
  private var remains: [Remains] = []
  private var hadWrongClock: Bool = false

  init(_ options: Simulation.Options) {
    self.options = options
    draws = Draws(options)
    var random = SeededRandom(seed: options.seed)
    cluster = HistoryCluster(random: random.fork())
    (cluster.ownWriteGrace, cluster.pacePeriod) = (draws.ownWriteGrace, draws.pacePeriod)
    clients = HistoryClients(cluster, random: random.fork())
    group = GroupClients(seed: options.seed)
    transactions = draws.profile == .transactions ? HistoryTransactions(draws) : nil
    queues = draws.profile == .queues ? HistoryQueues(draws, on: cluster) : nil
    if draws.profile == .guards {
      guards = HistoryGuards(draws, nodes: options.nodes, on: cluster)
    }
    self.random = random
  }

  private var hasGroup: Bool { transactions == nil && queues == nil && guards == nil }

  /// Sends 100 requests for each second of the run's length. Elections take extra time.
  func run() -> Simulation.Verdict {
    var verdict = Simulation.Verdict(draws: draws, nodes: options.nodes)
    do {
      try cluster.addServer()
      // The backups have no state, like those of the oldest versions: they begin with the first record.
      _ = try cluster.append([0], to: nil, as: nil)
      clients.contents.records[0] = [0]
      _ = try cluster.request(.finishUpgrade)
      for round in 0..<2 * options.duration / Plan.second {
        if round > 1, round % 2 == 0 {
          try goBack(to: remains[random.oneIn(2) ? remains.count - 1 : random.below(remains.count)])
          verdict.faults += 1
          verdict.count("returns to earlier states")
        }
        if cluster.nodes.count == 1, random.oneIn(3) {
          for _ in 1..<options.nodes { try cluster.addServer() }
          verdict.changes += 1
        }
        for _ in 0..<Self.requestsPerRound {
          try clients.act(&verdict)
          if hasGroup { try useGroup() }
          try transactions?.act(on: cluster)
          if queues != nil, random.oneIn(150) { moveClocks() }
          try queues?.act(on: cluster)
          try guards?.act(on: cluster)
          cluster.tick()
        }
        try transactions?.checkRecords(cluster)
        try queues?.checkRecords(cluster)
        if round % 2 == 0 { try save() }
      }
      let last = try cluster.leader().applied.position.index
      while hasGroup, !group.finish(through: last, at: cluster.now) {
        try useGroup()
        cluster.tick()
      }
      try checkGroup()
      if queues != nil { cluster.wallClock.jump(to: 0) }
      try queues?.finish(on: cluster)
      queues?.count(in: &verdict)
      verdict.counts.merge(guards?.counts ?? [:]) { $1 }
      verdict.groupOutputs = group.checker.outputs
      verdict.transactions = transactions?.commits ?? 0
    } catch {
      verdict.breach = "\(error)"
    }
    (verdict.breachTime, verdict.events, verdict.backups) = (
      cluster.now, cluster.events, remains.count
    )
    return verdict
  }

  private func moveClocks() {
    let seconds: Int64 = Self.clockErrors[random.below(Self.clockErrors.count)]
    note("all clocks are off by \(seconds) s")
    cluster.wallClock.jump(to: seconds * Int64(Plan.second))
    hadWrongClock = true
  }

  private func useGroup() throws {
    guard let (leader, requests) = group.step(at: cluster.now, nodes: cluster.nodes) else { return }
    for request in requests {
      switch request {
      case .append(let batch): cluster.submit(batch, to: leader)
      case .command(let command, let message):
        if let outcome = try cluster.request(command), let message {
          group.answered(message, outcome, at: cluster.now)
        }
      }
    }
    try checkGroup()
  }

  private func checkGroup() throws {
    guard hasGroup else { return }
    let leader = try cluster.leader()
    let (first, last) = (group.checker.index + 1, leader.applied.position.index)
    var entries: [GroupChecker.Entry] = []
    if first <= last {
      try leader.engine.entries(from: first, through: last) {
        entries.append(
          GroupChecker.Entry(changes: LogChanges(of: $0.header.kind, $0.body), parts: $0.parts))
      }
    }
    group.check(through: last, on: cluster.nodes) { entries[Int($0 - first)] }
    if let breach = group.checker.breach { throw Breach(breach) }
  }

  private func save() throws {
    try checkGroup()
    let leader = try cluster.leader()
    var backup: [UInt8] = []
    leader.engine.noteCommitted(leader.applied.position.index)
    _ = try leader.engine.backup { backup += $0 }
    let nodes = ([leader] + cluster.nodes.filter { $0 !== leader }).prefix(
      leader.core.membership.quorum)
    for node in nodes where random.oneIn(2) { try node.checkpointAll() }
    remains.append(
      Remains(
        backup: backup, disks: nodes.map { copy($0.engine.disk) }, contents: clients.contents,
        group: group.checker, transactions: transactions, queues: queues, guards: guards)
    )
  }

  private func copy(_ disk: SimulatedDisk) -> SimulatedDisk { disk.afterPowerCut(.all, &random) }

  private func goBack(to remains: Remains) throws {
    // The new machines' clocks may be a day behind.
    let isBehind: Bool = random.oneIn(8)
    cluster.wallClock.jump(to: isBehind ? -86_400_000_000_000 : 0)
    hadWrongClock = hadWrongClock || isBehind
    let old: HistoryClients.Contents = exchange(&clients.contents, with: remains.contents)
    group.goBack(to: remains.group)
    if let saved = remains.transactions { transactions?.goBack(to: saved) }
    if let saved = remains.queues { queues?.goBack(to: saved) }
    if let saved = remains.guards { guards?.goBack(to: saved) }
    try cluster.replaceServers(
      by: random.oneIn(2) ? [restore(remains.backup)] : recover(remains.disks.map(copy)))
    try clients.kafka.restored(
      cluster.leader().applied, with: remains.contents, after: old, hadWrongClock: hadWrongClock)
  }

  private func restore(_ backup: [UInt8]) throws -> SimulatedDisk {
    note("restore")
    let disk = SimulatedDisk()
    var rest = backup[...]
    _ = try LogEngine.restore(
      "backup", into: HistoryCluster.path, disk: disk, options: cluster.options(),
      keepsClusterID: random.oneIn(2)
    ) { buffer in
      let piece = rest.prefix(buffer.count)
      buffer.copyBytes(from: piece)
      rest = rest.dropFirst(piece.count)
      return piece.count
    }
    return disk
  }

  /// Runs one of the operator's tools on the first disk. Returns the disks that go on.
  private func recover(_ disks: [SimulatedDisk]) throws -> [SimulatedDisk] {
    let recovery = try ClusterRecovery(
      HistoryCluster.path, disk: disks[0], options: cluster.options())
    var left = [disks[0]]
    if !recovery.isNeeded {
      note("verify --repair")
      _ = try recovery.finishRepair()
    } else if random.oneIn(2) {
      note("recover")
      _ = try recovery.run()
    } else {
      note("accept-loss")
      try recovery.acceptLoss()
      left = disks
    }
    try recovery.close()
    return left.map(copy)
  }

  private func note(_ what: String) {
    if cluster.now >= options.traceFrom { options.trace?("\(Double(cluster.now) / 1e9) \(what)") }
  }
}
