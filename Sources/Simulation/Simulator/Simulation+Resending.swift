import Raft
import Replication

/// How much of a leader's log a follower has acknowledged, and how much of that the leader has sent again.
struct KnownMatch {
  var term: UInt64
  /// The follower has acknowledged the leader's log up to this index.
  var index: UInt64 = 0
  /// Number of acknowledged entries that the leader has sent again.
  var resent: UInt64 = 0
}

/// Checks that a leader does not resend acknowledged entries when a connection breaks, unless the plan makes it do so.
extension Simulation {
  /// Maximum number of acknowledged entries that a leader may resend. A few are accepted, because messages and
  /// acknowledgements can cross.
  private static let maxResent: UInt64 = 64

  mutating func noteAnswer(_ answer: AppendResponse, from node: NodeID, to leader: Int) {
    guard let replica = nodes[leader].replica, replica.core.role == .leader else { return }
    let term = replica.core.hard.term
    var known = nodes[leader].matches[node] ?? KnownMatch(term: term)
    if known.term != term { known = KnownMatch(term: term) }
    if case .conflict = answer.outcome {
      // The follower lost entries, or never had them.
      known = KnownMatch(term: term)
    } else if let follower = replica.core.followers.first(where: { $0.node == node }) {
      known.index = max(known.index, follower.match)
    }
    nodes[leader].matches[node] = known
  }

  mutating func noteEntries(_ request: AppendRequest, from leader: Int, to node: NodeID) {
    guard plan.conditions.repeatedEntries == 0, request.lastIndex > request.previous.index,
      let known = nodes[leader].matches[node], known.term == request.term,
      request.previous.index < known.index
    else { return }
    let resent = known.resent + min(request.lastIndex, known.index) - request.previous.index
    nodes[leader].matches[node]?.resent = resent
    if resent > Simulation.maxResent {
      oracle.fail(
        "n\(leader + 1) sends n\(number(node) + 1) \(resent) entries again, although the follower has acknowledged entries up to "
          + "\(known.index)")
    }
  }
}
