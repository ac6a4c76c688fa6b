import Mutants

/// Why a message from another server is rejected.
package enum MessageRejection: Hashable, Sendable {
  /// The sender is in no membership known to this server.
  case nonMember
  /// The sender's term is more than 2^32 ahead of this server's, which elections cannot cause.
  case termTooFarAhead
  /// The sender claims to lead the term that this server leads.
  case secondLeader
}

/// Rejects messages by sender and term. A valid certificate alone does not make a server a member. Non-members may
/// request votes, because the cluster may need a removed or new server as leader (thesis section 4.2.2). Their other
/// messages must change neither the term nor the log.
extension RaftCore {
  /// How far a message's term may be ahead of this server's. A faulty message could otherwise use up all term numbers.
  static let maxTermsAhead: UInt64 = 1 << 32

  /// Why `message` must be rejected, judging by its sender and term; nil if it is accepted.
  func rejection(of message: Message, from node: NodeID) -> MessageRejection? {
    let term = message.term
    if term > hard.term, term - hard.term > Self.maxTermsAhead { return .termTooFarAhead }
    switch message {
    case .preVote, .vote: return nil
    case .append, .snapshot, .heartbeat:
      return isNonMember(node) && !acceptsAsLeader(node, in: term) ? .nonMember : nil
    case .preVoteResponse, .voteResponse, .appendResponse, .snapshotResponse, .heartbeatResponse,
      .timeoutNow,
      .readIndex, .readIndexResponse, .echo:
      return isNonMember(node) ? .nonMember : nil
    }
  }

  /// Whether this server is a member and `node` is not, neither now nor in a membership that truncation may restore.
  package func isNonMember(_ node: NodeID) -> Bool {
    // Fast path: nearly all senders are in the membership in force.
    if membership.contains(node) { return false }
    let known = memberships.entries
    return known.contains { $0.membership.contains(id) }
      && !known.contains { $0.membership.contains(node) }
  }

  /// Whether to accept `node` as leader although this server does not know it as a member. After a long time offline, a
  /// server may know none of the present members, and learns them from the log entries of such a leader. A server in
  /// contact with a known leader rejects unknown ones.
  private func acceptsAsLeader(_ node: NodeID, in term: UInt64) -> Bool {
    if role == .leader { return false }
    // A server accepts the candidate that it voted for as leader, member or not (rule 19).
    if term == hard.term, hard.vote == node, !Mutant.ignoresElectedNonMember.isOn { return true }
    return leader == node
      || now.since(lastLeaderContact) > Self.nonMemberTimeout * settings.electionTimeout.upperBound
  }

  /// An unknown server is accepted as leader after this many maximum election timeouts without a leader.
  private static let nonMemberTimeout: UInt64 = 10
}
