import ClusterProtocol
import CommitLog
import Replication
import LogState
import Raft
import SimulatedDisk

/// Connects `SequenceClients` to the simulated cluster.
extension Simulation {
  mutating func useSequences() {
    clock.set(now)
    checkSequences()
    if let leader, sequences?.random.oneIn(5) == true { prepareSequences(on: leader) }
    let leaders = nodes.indices.filter(isLeader)
    let targets = leaders.isEmpty ? Array(nodes.indices) : leaders
    var reached: [Int] = []
    for attempt in sequences?.step(at: now, targets: targets) ?? [] {
      let node = attempt.node
      // The port refuses some batches itself, for example without memory.
      guard let replica = nodes[node].replica, nodes[node].pausedUntil <= now,
        sequences?.random.oneIn(30) == false
      else {
        attempt.answer = .failure(.noLeader)
        continue
      }
      note("n\(node + 1) gets batch \(attempt.batch.number) with \(attempt.stamp)")
      attempt.appliedBefore = replica.applied.position.index
      carryOut(
        node,
        replica.append(
          attempt.request(mayKeep: replica.applied.featureLevel >= FeatureLevel.floor),
          at: instant))
      if !reached.contains(node) { reached.append(node) }
    }
    for node in reached { endTurn(node) }
    if let next = sequences?.nextStep { queue.add(.sequences, at: next) }
  }

  /// Creates a missing log, deletes one, or asks for the id of a new producer.
  private mutating func prepareSequences(on node: Int) {
    guard let replica = nodes[node].replica, nodes[node].pausedUntil <= now else { return }
    var command = Command.newProducerID
    if let name = SequenceClients.logs.first(where: { replica.latest.logs[$0] == nil }) {
      var settings = LogSettings(retentionBytes: -1, retentionMs: -1)
      settings.retentionRecords = 8
      command = .changeLog(LogRequest(name, .create(settings, ifNotExists: true)))
    } else if sequences?.isEnding == false, sequences?.random.oneIn(100) == true {
      let place: Int = sequences?.random.below(SequenceClients.logs.count) ?? 0
      command = .changeLog(LogRequest(SequenceClients.logs[place], .delete))
    } else if sequences?.hasFreeSeat == false {
      return
    }
    let id = workload.newOperation(.sequences)
    submit(command, id: id, to: replica)
    endTurn(node)
  }

  /// Checks the newly committed entries, the new answers, and records that a server has read.
  mutating func checkSequences(_ records: [Record] = [], of log: UInt64 = 0) {
    guard var clients = sequences.take() else { return }
    while clients.checker.index < watcher.oracle.lastCommitted {
      let index = clients.checker.index + 1
      let kind = FrameKind(rawValue: watcher.oracle.committed[Int(index - 1)].kind)
      clients.checker.follow(
        LogChanges(of: kind, watcher.oracle.bodies[index] ?? []),
        watcher.oracle.parts[index] ?? [], at: now)
    }
    clients.checkAnswers()
    clients.checker.check(records, of: log)
    verdict.sequencedBatches = clients.checker.storedBatches
    if let breach = clients.checker.breach { oracle.fail(breach) }
    sequences = clients
  }

  /// Extends a run until all batches are acknowledged.
  mutating func waitForSequences() {
    sequences?.isEnding = true
    let end = now + 15 * Plan.second
    while oracle.breach == nil, sequences?.isDone == false {
      if leader == nil, needsAcceptedLoss { return }
      guard now < end else { return oracle.fail("Kafka producers: no progress without faults") }
      if hasFiniteDisks { makeSpace(percent: 100, keepsOne: false) }
      run(until: now + Plan.second / 4)
    }
    checkSequences()
  }
}
