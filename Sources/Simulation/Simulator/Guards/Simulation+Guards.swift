import ClusterProtocol
import CommitLog
import Indexing
import LogState
import Raft
import Replication
import SimulatedDisk

/// Connects `GuardClients` to the simulated cluster. Any server receives their writes, and searches its own index.
extension Simulation {
  mutating func startGuards() {
    guard verdict.profile == .guards else { return }
    guards = GuardClients(seed: options.seed)
    queue.add(.guards, at: Plan.second / 2)
  }

  mutating func useGuards() {
    queue.add(.guards, at: now + GuardClients.interval)
    clock.set(now)
    let running: [Int] = nodes.indices.filter { nodes[$0].isUp && nodes[$0].pausedUntil <= now }
    guard !isHealed, !running.isEmpty, var clients = guards.take() else { return }
    defer { guards = clients }
    do {
      for attempt in outdatedAttempts(&clients) where running.contains(attempt.node) {
        try submit(attempt.write, to: attempt.node, &clients)
      }
      for _ in 0..<2 { try submit(nil, to: running[clients.random.below(running.count)], &clients) }
    } catch {
      return oracle.fail("\(error)")
    }
    guard let node = running.filter(isLeader).randomElement(using: &clients.random),
      let leader = nodes[node].replica, leader.applied.featureLevel >= FeatureLevel.version2
    else { return }
    send(clients.step(leader.latest), to: node, leader)
  }

  /// Forgets the attempts that have an answer. Returns those whose server has to search again.
  private mutating func outdatedAttempts(_ clients: inout GuardClients) -> [GuardedWrite.Attempt] {
    let answered: [GuardedWrite.Attempt] = clients.attempts.filter { $0.answer != nil }
    clients.attempts = clients.attempts.filter { $0.answer == nil }.suffix(1_000)
    return answered.filter { attempt in
      if case .success? = attempt.answer { verdict.namedAppends += 1 }
      guard case .failure(.guarded(let why))? = attempt.answer else { return false }
      return why.kind == .searchAgain && !clients.random.oneIn(4)
    }
  }

  /// - Parameter given: nil for a new write.
  private mutating func submit(_ given: GuardedWrite?, to node: Int, _ clients: inout GuardClients)
    throws
  {
    guard let replica = nodes[node].replica, case let state = replica.applied,
      let log = state.logs[GuardClients.log],
      try clients.model.follow(log, LogReader(replica.engine, reach: .bucket))
    else { return }
    let write: GuardedWrite = given ?? clients.nextWrite(to: log, history: state.histories.current)
    let (batch, attempt): (AppendBatch, GuardedWrite.Attempt) = (
      AppendBatch(), .init(write, on: node)
    )
    let check: WriteCheck? = write.newCheck()
    var condition: AppendBatch.Condition = AppendBatch.Condition()
    condition.check = check.map(Unmanaged.passUnretained)
    batch.add([write.record], log: GuardClients.log, condition: condition, for: attempt)
    if let check {
      guard try search(for: batch, on: node, replica) else { return }
      try clients.model.check(check.verdict, on: write)
    }
    clients.attempts.append(attempt)
    carryOut(node, replica.append(batch, at: instant))
    endTurn(node)
  }

  /// Returns false if the server cannot read its log.
  private mutating func search(
    for batch: AppendBatch, on node: Int, _ replica: Replica<SimulatedDisk>
  ) throws -> Bool {
    let indexes: SimulatedIndexes =
      nodes[node].indexes ?? SimulatedIndexes(seed: options.seed &* 16 &+ UInt64(node))
    nodes[node].indexes = indexes
    let state: ReplicatedState = replica.applied
    let reader: LogReader<SimulatedDisk> = LogReader(replica.engine, reach: .bucket)
    let process: SimulatedIndexes.Process = try indexes.advance(
      replica, incarnation: nodes[node].incarnation, state.logs, reader)
    var search: VerdictSearch = VerdictSearch(
      batch, in: state.logs, history: state.histories.current, entry: state.position.index)
    for step in 0..<100_000 {
      let reach: Reach = step == 0 ? .memory : .bucket
      guard let progress = try? search.step(process.indexes, reader, reach: reach) else {
        return false
      }
      guard case .finished = progress else { continue }
      search.attach(to: batch)
      return true
    }
    throw Breach("guards: a search does not end")
  }
}
