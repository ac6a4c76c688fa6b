import CommitLog
import Raft
import Replication
import SimulatedDisk

extension Simulation {
  /// The entries that are durable on a node's disk. If the node is down, those that were durable when it stopped.
  func durableLog(_ node: Int) -> DurableLog {
    guard let replica = nodes[node].replica else { return nodes[node].durableLog }
    // Uses the lower of the disk's index and the core's, to detect a core that reports entries as durable too early.
    let end = replica.engine.tail.nextIndex - 1
    return DurableLog(log: replica.core.log, durable: min(end, replica.core.durable))
  }

  /// Whether a node's disk has the entry, or had it before the simulator damaged it. The simulator only damages entries
  /// that another node has, too.
  func holds(_ node: Int, _ index: UInt64, term: UInt64) -> Bool {
    durableLog(node).holds(index, term: term) || nodes[node].damagedLog.holds(index, term: term)
  }

  /// Checks that a node still has all its durable entries after a restart.
  func checkDurableLog(_ node: Int) {
    guard !damaged[node], let replica = nodes[node].replica else { return }
    let kept = nodes[node].durableLog
    let index = kept.durable
    let before = replica.core.log.before
    guard let term = kept.log.term(at: index), index > before.index else { return }
    // A snapshot ends with a committed entry. If the old log had another entry there, this entry and the later ones
    // were not committed, and the snapshot may replace them (rule 21).
    if before.index > kept.log.before.index, !kept.log.contains(before) { return }
    if replica.core.log.term(at: index) != term {
      oracle.fail(
        "n\(node + 1) lost the durable entry \(index) of term \(term) in a restart")
    }
  }

  private func isInDoubt(_ node: Int) -> Bool {
    damaged[node] || nodes[node].wasInDoubt || nodes[node].replica?.core.isInDoubt == true
  }

  /// Whether another node has all committed entries and all entries of this node. Uncommitted ones matter too, because
  /// the leader may be about to count this node's acknowledgement.
  func isHeldElsewhere(_ node: Int) -> Bool {
    guard let own = nodes[node].replica?.core.log.last else { return false }
    return others(node).contains { other in
      guard nodes[other].isUp else { return false }
      let log = durableLog(other)
      return log.durable >= oracle.lastCommitted && log.holds(own.index, term: own.term)
    }
  }

  mutating func damageTail(_ node: Int, _ time: UInt64) {
    guard nodes[node].isUp, !nodes.indices.contains(where: isInDoubt), isHeldElsewhere(node) else {
      return
    }
    nodes[node].damagedLog = durableLog(node)
    stop(node, power: true)
    damaged[node] = nodes[node].disk.damageLastWrite(&diskRandom)
    queue.add(.start(node: node), at: now + time)
  }
}
