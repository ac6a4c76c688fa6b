import ClusterProtocol
import CommitLog
import Replication
import LogState
import Protobuf
import Raft
import SimulatedDisk

/// Connects `TopicClients` to the simulated cluster.
extension Simulation {
  mutating func startTopics() {
    guard verdict.profile == .topics else { return }
    var clients: TopicClients = TopicClients(seed: options.seed)
    clients.checker.checksHolds = !hasFiniteDisks
    topics = clients
    queue.add(.topics, at: Plan.second / 2)
  }

  mutating func useTopics() {
    queue.add(.topics, at: now + TopicClients.interval)
    clock.set(now)
    checkTopics()
    lookUpTopicKeys()
    let leaders: [Int] = nodes.indices.filter {
      nodes[$0].pausedUntil <= now && nodes[$0].replica?.core.role == .leader
    }
    guard !leaders.isEmpty, let place = topics?.random.below(leaders.count),
      let leader = nodes[leaders[place]].replica
    else { return }
    let node: Int = leaders[place]
    let requests: [TopicClients.Request] =
      topics?.step(leader.applied, hasFaults: !isHealed, at: now) ?? []
    send(requests, to: node, leader)
  }

  /// The servers take turns, one in every third step.
  private mutating func lookUpTopicKeys() {
    let step = Int(now / TopicClients.interval)
    guard step % 3 == 0, case let node = step / 3 % nodes.count, nodes[node].isUp,
      nodes[node].pausedUntil <= now, let replica = nodes[node].replica,
      replica.applied.position.index <= topics?.checker.index ?? 0, var clients = topics.take()
    else { return }
    if let lookups = try? indexes(of: node).lookups(
      on: replica, incarnation: nodes[node].incarnation)
    {
      clients.checker.check(lookups)
    }
    if let breach = clients.checker.breach { oracle.fail(breach) }
    topics = clients
  }

  mutating func send(
    _ requests: [TopicClients.Request], to node: Int, _ leader: Replica<SimulatedDisk>
  ) {
    for request in requests where nodes[node].replica === leader {
      switch request {
      case .append(let batch): carryOut(node, leader.append(batch, at: instant))
      case .command(let command, let number):
        note("n\(node + 1) gets \(command)")
        oracle.noteRequested(command)
        let id: UInt64 = workload.newOperation(.topics(number))
        submit(command, id: id, to: leader)
      }
    }
    endTurn(node)
  }

  /// Checks the newly committed entries, the servers' states, and records that a server has read.
  mutating func checkTopics(_ records: [Record] = [], of log: UInt64 = 0) {
    guard var clients = topics.take() else { return }
    while clients.checker.index < watcher.oracle.lastCommitted {
      let index: UInt64 = clients.checker.index + 1
      let kind: FrameKind = FrameKind(rawValue: watcher.oracle.committed[Int(index - 1)].kind)
      let body: [UInt8] = watcher.oracle.bodies[index] ?? []
      clients.checker.follow(
        LogChanges(of: kind, body), watcher.oracle.parts[index] ?? [],
        kind == .cursors ? try? CursorsEntry(serialized: body) : nil)
      for replica in nodes.compactMap(\.replica) { clients.checker.check(replica.applied) }
    }
    clients.checker.check(records, of: log)
    verdict.partitionTrims = clients.checker.trims
    if let breach = clients.checker.breach { oracle.fail(breach) }
    topics = clients
  }

  /// Extends a run until the groups have passed all records.
  mutating func waitForTopics() {
    let end: UInt64 = now + 20 * Plan.second
    while oracle.breach == nil, topics?.checker.isSettled == false {
      if leader == nil, needsAcceptedLoss { return }
      guard now < end else { return oracle.fail("topics: no progress without faults") }
      if hasFiniteDisks { makeSpace(percent: 100, keepsOne: false) }
      run(until: now + Plan.second / 4)
    }
  }
}
