package import Raft

/// Finds the members that store entries now: the leader appends an empty entry, and waits for it and for a heartbeat.
/// Reports alone are too old for a change of voters: a server may have crashed since, and an idle one does not know that its
/// disk hangs.
package struct WriteTest: Sendable {
  let term: UInt64
  /// The last heartbeat round before the test.
  let round: UInt64
  package let index: UInt64
  let began: Instant

  /// Whether `node` has passed, and is fit to lead.
  package func approves(successor node: NodeID, _ core: RaftCore) -> Bool {
    core.mayLead(node)
      && core.followers.contains { $0.node == node && $0.round > round && $0.match >= index }
  }

  /// Those of `nodes` that have passed; nil while one of them, or the leader itself, still may.
  func result(
    among nodes: Set<NodeID>, _ core: RaftCore, slowDisk: UInt64, at now: Instant,
    fitness: (NodeID) -> Fitness
  ) -> Set<NodeID>? {
    guard core.role == .leader, core.hard.term == term else { return [] }
    let (waited, timeout): (UInt64, UInt64) = (
      now.since(began), core.settings.electionTimeout.lowerBound
    )
    var passed: Set<NodeID> = []
    var isOpen: Bool = core.durable < index
    for follower in core.followers where nodes.contains(follower.node) {
      if follower.round <= round {
        isOpen = isOpen || waited < timeout
      } else if follower.match >= index {
        passed.insert(follower.node)
      } else {
        isOpen = isOpen || fitness(follower.node).without(.stopping).allows(.acknowledge)
      }
    }
    return isOpen && waited < timeout + slowDisk ? nil : passed
  }
}
