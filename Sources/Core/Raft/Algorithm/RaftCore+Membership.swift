import Mutants

extension RaftCore {
  /// Throws if the leader cannot propose the membership `next` now (rules 10 and 19).
  package func check(change next: Membership) throws(RaftRefusal) {
    guard role == .leader else { throw .notLeader(leader) }
    guard transfer == nil else { throw .transferring }
    guard membershipIndex <= commit || Mutant.twoChangesAtOnce.isOn else {
      throw .changeInProgress
    }
    guard hasCommittedInTerm || Mutant.changeBeforeNoOperation.isOn else { throw .notReady }
    guard membership.isOneStep(to: next) || Mutant.twoChangesAtOnce.isOn else {
      throw .notOneStep
    }
  }

  /// Starts replication to members that were just added.
  func addNewFollowers() {
    for node in membership.all where node != id && place(of: node) == nil {
      progress.append(
        Progress(node, next: log.lastIndex + 1, session: nextSession(), at: now))
    }
  }

  /// The replication state of each follower; empty if this server is not the leader.
  package var followers: [FollowerStatus] {
    progress.map { follower in
      let state =
        switch follower.state {
        case .probing: "probe"
        case .replicating: "replicate"
        case .receivingSnapshot: "snapshot"
        }
      return FollowerStatus(
        node: follower.node, match: follower.match, state: state, lastHeard: follower.lastResponse,
        round: follower.round)
    }
  }
}

/// A follower's replication state, as reported to operators.
package struct FollowerStatus: Equatable, Sendable {
  package let node: NodeID
  /// Index of the last entry that is known to be on the follower's disk and the same as the leader's.
  package let match: UInt64
  /// What the leader sends: "replicate" = log entries, "snapshot", "probe" = messages to find the last common entry.
  package let state: String
  package let lastHeard: Instant
  /// Last heartbeat round of this leader that the follower responded to; 0 = none in this term.
  package let round: UInt64
}
