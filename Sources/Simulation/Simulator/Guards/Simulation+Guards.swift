import ClusterProtocol
import CommitLog
import LogState
import Raft
import Replication
import SimulatedDisk

/// Connects `GuardClients` to the simulated cluster.
extension Simulation {
  mutating func useGuards() {
    queue.add(.guards, at: now + GuardClients.interval)
    guard let clients = guards else { return }
    defer { verdict.counts.merge(clients.counts) { $1 } }
    let outdated: [GuardedWrite.Attempt]
    do { outdated = try clients.check(oracle, in: 0) } catch {
      return oracle.fail("guards: \(error)")
    }
    let running: [Int] = nodes.indices.filter { nodes[$0].isUp && nodes[$0].pausedUntil <= now }
    guard !isHealed, !running.isEmpty else { return }
    clock.set(now)
    for attempt in outdated where running.contains(attempt.node) {
      submit(attempt, to: attempt.node, clients)
    }
    for _ in 0..<2 {
      submit(nil, to: running[clients.writers.random.below(running.count)], clients)
    }
    guard let node = running.filter(isLeader).randomElement(using: &clients.writers.random),
      let leader = nodes[node].replica, leader.applied.featureLevel >= FeatureLevel.version2
    else { return }
    send(
      clients.writers.step(leader.latest, term: leader.core.hard.term, clients.model), to: node,
      leader)
  }

  /// - Parameter earlier: nil for a new write.
  private mutating func submit(
    _ earlier: GuardedWrite.Attempt?, to node: Int, _ clients: GuardClients
  ) {
    guard let replica = nodes[node].replica else { return }
    let indexes: SimulatedIndexes = indexes(of: node)
    let batch: AppendBatch?
    do {
      // A search may wait for the bucket, and the replica may not.
      let requests: Int? = bucket?.store.requests
      bucket?.store.isForbidden = false
      defer {
        bucket?.store.isForbidden = true
        if bucket?.store.requests != requests { clients.count("bucketRead") }
      }
      batch = try clients.receive(
        earlier, on: node, replica, indexes, incarnation: nodes[node].incarnation)
    } catch {
      guard let failure = error as? CommitLogError else {
        return oracle.fail("guards: \(error), on n\(node + 1)")
      }
      // The disk has lost records to a newer state, which other checks judge.
      if case .offsetTruncated = failure { return }
      return failedToRead(node, failure)
    }
    guard let batch else { return }
    carryOut(node, replica.append(batch, at: instant))
    endTurn(node)
  }
}
