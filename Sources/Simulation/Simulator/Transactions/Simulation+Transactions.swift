import ClusterProtocol
import Replication
import LogState
import Raft
import SimulatedDisk

/// Connects `TransactionClients` to the simulated cluster.
extension Simulation {
  mutating func startTransactions() {
    guard draws.has(.transactions) else { return }
    transactions = TransactionClients(seed: options.seed)
    queue.add(.transactions, at: Plan.second / 2)
  }

  mutating func useTransactions() {
    queue.add(.transactions, at: now + TransactionClients.interval)
    clock.set(now)
    let running: [Replica<SimulatedDisk>] = nodes.compactMap {
      $0.pausedUntil <= now ? $0.replica : nil
    }
    watchShortages()
    checkTransactions(on: running)
    let calls: [TransactionCall] = transactions?.step(running, hasFaults: !isHealed, at: now) ?? []
    for call in calls {
      guard let server = call.connection.server, case let node = number(server.id),
        nodes[node].replica === server, let request = keyed.map({ call.request($0.model) })
      else { continue }
      note(
        "n\(node + 1) gets \(call.step) of \(call.id), client \(call.client), \(call.connection.stamp)"
      )
      if hasFiniteDisks, !hasLostSpace, !mayLackMajority(node),
        let found = server.latest.transactions[call.id]
      {
        call.hasAllowance = found.isOpen && found.head.stamp == call.producer
      }
      switch request {
      case .append(let batch): carryOut(node, server.append(batch, at: instant))
      case .command(let command, _):
        let id: UInt64 = workload.newOperation(.transaction(call))
        submit(command, id: id, to: server)
      }
      if named.random.oneIn(2) { endTurn(node) }
    }
    for server in running where calls.contains(where: { $0.connection.server === server }) {
      endTurn(number(server.id))
    }
  }

  mutating func answered(_ call: TransactionCall, _ outcome: CommandOutcome) {
    note("client \(call.client) of \(call.id): \(outcome)")
    call.resolved(outcome)
    checkTransactions(on: [])
  }

  private mutating func checkTransactions(on servers: [Replica<SimulatedDisk>]) {
    guard var clients = transactions.take() else { return }
    do { try clients.check(oracle, servers) } catch { oracle.fail("transactions: \(error)") }
    (transactions, verdict.transactions) = (clients, clients.checker.commits)
  }

  /// Extends a run until one more transaction has committed, and none is open. Full disks stay full, unless another program has
  /// taken from their reserve, so there transactions only have to end.
  mutating func waitForTransactions() {
    let end: UInt64 = now + 10 * Plan.second
    let hasLogs: Bool = oracle.newest.logs.values.contains { KeyedClients.owns($0.name) }
    let needed: Int = hasLogs && !hasFiniteDisks ? verdict.transactions + 1 : 0
    while oracle.breach == nil, let hasOpen = transactions?.checker.hasOpen {
      let hasCommitted: Bool = verdict.transactions >= needed
      transactions?.isEnding = hasCommitted
      if hasCommitted && !hasOpen || leader == nil && needsAcceptedLoss { return }
      guard now < end else { return oracle.fail("transactions: no progress without faults") }
      if hasLostSpace { makeSpace(percent: 100, keepsOne: false) }
      run(until: now + Plan.second / 4)
    }
  }
}
