import ClusterProtocol
import Replication
import LogState
import Raft

/// What the clients know that race for one cursor.
struct CursorClients {
  static let name = "c"
  /// The newest state that any of them has seen.
  var known = CursorState()
  /// The text of each acknowledged commit, by the revision that it expected.
  var acknowledged: [UInt64: String] = [:]
  /// The latest request. A client repeats it if it gets no response.
  var last: CursorChange?
}

extension Simulation {
  /// Commits a position to the cursor, often while another commit for the same revision is on its way.
  mutating func commitCursor(isSecond: Bool) {
    if !isSecond {
      queue.add(
        .cursor(isSecond: false), at: now + 100_000_000 + workload.random.below(300_000_000))
      if workload.random.oneIn(2) {
        queue.add(.cursor(isSecond: true), at: now + workload.random.below(4_000_000))
      }
    }
    let node = workload.random.oneIn(8) ? workload.random.below(nodes.count) : leader
    guard let node, let replica = nodes[node].replica, nodes[node].pausedUntil <= now,
      workload.silentUntil <= now
    else {
      return
    }
    let known = workload.cursor.known
    var change = CursorChange(
      name: CursorClients.name, nextOffset: min(known.nextOffset + 3, workload.acknowledgedEnd))
    change.expectedRevision = known.revision
    change.metadata = "\(workload.lastOperation)"
    if isSecond, workload.random.oneIn(3), let last = workload.cursor.last { change = last }
    workload.cursor.last = change
    let id = workload.newOperation(.cursor(change))
    queue.add(.timeout(operation: id), at: now + Simulation.requestTimeout)
    clock.set(now)
    submit(.changeCursor(change), id: id, to: replica)
    endTurn(node)
  }

  /// Checks the response to a commit: only one of those that expect the same revision is acknowledged, and only when it
  /// is committed.
  mutating func committedCursor(_ change: CursorChange, _ outcome: CommandOutcome) {
    let seen: CursorState
    switch outcome {
    case .cursor(let new):
      let expected = change.expectedRevision ?? 0
      if new.revision <= expected || new.nextOffset != change.nextOffset
        || new.metadata != change.metadata
      {
        oracle.fail("the response to a cursor's commit describes another one: \(new)")
      }
      if let other = workload.cursor.acknowledged[expected], other != change.metadata {
        oracle.fail("two commits were acknowledged that both expected revision \(expected)")
      }
      workload.cursor.acknowledged[expected] = change.metadata
      seen = new
    case .refused(.cursor(.otherRevision(let current?))): seen = current
    default: return
    }
    let committed = oracle.state(at: oracle.lastCommitted).cursor?.revision ?? 0
    if seen.revision > committed {
      oracle.fail(
        "a client has seen revision \(seen.revision) of the cursor, which is not committed")
    }
    if seen.revision > workload.cursor.known.revision { workload.cursor.known = seen }
  }
}
