import Raft

/// Tells the leader which followers it can rely on: as voters, as successors, and for an upgrade.
struct FollowerHealth {
  /// Maximum lag of a follower that has caught up, in entries.
  private static let smallLag: UInt64 = 16

  /// The followers that have reported themselves as incomplete.
  private var incomplete: Set<NodeID> = []

  mutating func heard(isIncomplete: Bool, from node: NodeID) {
    if isIncomplete { incomplete.insert(node) } else { incomplete.remove(node) }
  }

  mutating func roleChanged() { incomplete = [] }

  /// Whether a follower may lack records that the cluster has.
  func isIncomplete(_ node: NodeID, _ core: RaftCore) -> Bool {
    guard core.mutant != .incompleteCountsAsUp else { return false }
    return incomplete.contains(node) || core.snapshotSession(of: node) != nil
  }

  /// Whether a follower lags so little that commits would not have to wait for it as a voter.
  func hasCaughtUp(_ node: NodeID, _ core: RaftCore, at now: Instant) -> Bool {
    guard let follower = core.followers.first(where: { $0.node == node }) else { return false }
    return !isIncomplete(node, core) && follower.state == "replicate"
      && follower.match + Self.smallLag >= core.log.lastIndex
      && now.since(follower.lastHeard) < core.settings.electionTimeout.lowerBound
  }

  /// The complete voter with the most entries.
  func bestSuccessor(_ core: RaftCore) -> NodeID? {
    func rank(_ follower: FollowerStatus) -> UInt64 {
      isIncomplete(follower.node, core) ? 0 : follower.match
    }
    return core.followers.filter { core.membership.isVoter($0.node) }.max { rank($0) < rank($1) }?
      .node
  }
}
