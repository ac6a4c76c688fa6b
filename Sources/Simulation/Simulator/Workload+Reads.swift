import Raft
import CommitLog
import Replication

/// Clients that send linearizable reads. A read must see every record that was acknowledged before it began.
extension Simulation {
  private static let readersTimeout: UInt64 = 2_000_000_000

  mutating func read(_ reader: Int) {
    queue.add(.reader(reader), at: now + 15_000_000 + workload.random.below(20_000_000 as UInt64))
    let node = workload.random.below(nodes.count)
    guard let replica = nodes[node].replica, nodes[node].pausedUntil <= now else { return }
    let id = workload.newOperation(
      .read(node: node, acknowledgedBefore: workload.acknowledgedEnd))
    queue.add(.timeout(operation: id), at: now + Simulation.readersTimeout)
    carryOut(node, replica.handle(.read(id: id), at: instant))
    endTurn(node)
  }

  mutating func readAnswered(_ node: Int, _ id: UInt64, _ end: UInt64?) {
    guard case .read(node, let acknowledged)? = workload.operations.removeValue(forKey: id),
      let end
    else { return }
    verdict.reads += 1
    if end < acknowledged {
      oracle.fail(
        "a linearizable read from n\(node + 1) ends at \(end), not at \(acknowledged) or later")
    }
  }
}
