import ClusterProtocol
import CommitLog
import GroupCoordinator
import Replication
import Protobuf
import Raft

/// Connects `KafkaConsumers` to the simulated cluster.
extension Simulation {
  /// After the last fault, the group must be stable within so many quarters of a second.
  private static let kafkaPatience = 80

  mutating func startKafkaConsumers() {
    guard draws.has(.kafkaGroup) else { return }
    kafkaConsumers = KafkaConsumers(draws)
    queue.add(.kafkaConsumers, at: KafkaConsumers.interval)
  }

  mutating func useKafkaConsumers() {
    queue.add(.kafkaConsumers, at: now + KafkaConsumers.interval)
    clock.set(now)
    let term = nodes.compactMap { $0.replica?.core.hard.term }.max() ?? 0
    kafkaConsumers?.checker.note(highestTerm: term, beganAfter: now - KafkaConsumers.interval)
    followKafkaGroup()
    let leaders = nodes.indices.filter {
      nodes[$0].pausedUntil <= now && nodes[$0].replica?.core.role == .leader
    }
    guard !leaders.isEmpty, let place = kafkaConsumers?.random.below(leaders.count),
      let leader = nodes[leaders[place]].replica
    else { return }
    let node = leaders[place]
    let calls = kafkaConsumers?.step(
      term: leader.core.hard.term, offset: leader.committedEnd, hasFaults: !isHealed, at: now)
    for call in calls ?? [] where nodes[node].replica === leader {
      note("n\(node + 1) gets \(call)")
      let id = workload.newOperation(.kafkaGroup(call))
      submit(.kafkaGroup(call.request), id: id, to: leader)
    }
    if calls?.isEmpty == false { endTurn(node) }
  }

  mutating func answered(_ call: KafkaConsumers.Call, _ outcome: CommandOutcome) {
    note("Kafka request \(call.number): \(outcome)")
    followKafkaGroup()
    kafkaConsumers?.answered(call, outcome, hasFaults: !isHealed, at: now)
    if let breach = kafkaConsumers?.checker.breach { oracle.fail(breach) }
  }

  /// Extends a run until the group is stable, all its members have committed, and the job's offset has expired.
  mutating func waitForKafkaConsumers() {
    for _ in 0..<Self.kafkaPatience {
      guard oracle.breach == nil, kafkaConsumers?.isSettled == false else { return }
      if leader == nil, needsAcceptedLoss { return }
      if hasFiniteDisks { makeSpace(percent: 100, keepsOne: false) }
      run(until: now + Plan.second / 4)
    }
    oracle.fail(
      "Kafka group: no progress: long after the last fault, it is not stable or an offset has not expired"
    )
  }

  private mutating func followKafkaGroup() {
    guard var clients = kafkaConsumers.take() else { return }
    while clients.followed < oracle.lastCommitted {
      let header = oracle.committed[Int(clients.followed)]
      clients.followed += 1
      guard FrameKind(rawValue: header.kind) == .cursors,
        let entry = try? CursorsEntry(serialized: oracle.bodies[clients.followed] ?? [])
      else { continue }
      clients.follow(entry, term: header.term, at: now)
    }
    verdict.kafkaOffsets = clients.checker.commits.count
    verdict.counts["partitions handed over"] = clients.handovers
    if let breach = clients.checker.breach { oracle.fail(breach) }
    kafkaConsumers = clients
  }
}
