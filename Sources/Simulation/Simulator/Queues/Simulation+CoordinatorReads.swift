import CommitLog
import LogState
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// A coordinator's read, before one of its steps.
struct PendingRead {
  let read: any CoordinatorRead
  /// Nil if only its return to the replica is left.
  var reach: Reach?
}

/// Runs the reads of coordinators as `ReplicaRunner` does: first from memory, and then on another thread. Entries and cleaning
/// come in between.
extension Simulation {
  mutating func begin(_ read: PendingRead, _ node: Int) {
    let isSlow: Bool = !isHealed && diskRandom.oneIn(100)
    let time: UInt64 = now + 10_000 + diskRandom.below(isSlow ? 300_000_000 : 1_000_000 as UInt64)
    if isSlow { noteTrouble(until: time) }
    queue.add(.readForCoordinator(node: node, incarnation: nodes[node].incarnation, read), at: time)
  }

  mutating func goOn(with pending: PendingRead, _ node: Int, _ incarnation: Int) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica,
      !postpone(.readForCoordinator(node: node, incarnation: incarnation, pending), node)
    else { return }
    clock.set(now)
    let read: any CoordinatorRead = pending.read
    if let reach = pending.reach {
      let isDone: Bool = read.perform(
        LogReader(replica.engine, reach: max(reach, .disk)), reach: reach)
      if let failure = read.failure {
        note("n\(node + 1) cannot read for a coordinator: \(failure)")
        if !hasLostQueue(read, failure) { failedToRead(node, failure) }
      }
      return begin(
        PendingRead(read: read, reach: isDone ? nil : reach == .memory ? .disk : .bucket), node)
    }
    if read.failure != nil { noteTrouble(until: now + Plan.second / 4) }
    carryOut(node, replica.finish(read, at: instant))
    endTurn(node)
  }

  /// Whether the queue was deleted during the read, whose result is then dropped.
  private func hasLostQueue(_ read: any CoordinatorRead, _ failure: CommitLogError) -> Bool {
    guard case .offsetTruncated = failure, let scan = read as? QueueScan else { return false }
    return oracle.newest.logs[scan.queue] == nil
  }
}
