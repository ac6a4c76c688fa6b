/// Elections without waiting for the election timeout, when the leader's process is known to have ended (rule 45). This
/// knowledge only saves time: safety does not depend on it, as candidates need the usual votes.
extension RaftCore {
  /// Time between the campaigns of two servers, in nanoseconds, so that they do not split the votes.
  private static let stagger: UInt64 = 20_000_000
  /// After this time, in nanoseconds, a candidate asks again if others have not noticed yet that the leader has ended.
  private static let retry: UInt64 = 10_000_000

  /// Whether others may still think that the leader is active, so that a denied pre-vote is soon repeated.
  private var isQuick: Bool { now < quickUntil }

  func processEnded(_ node: NodeID) {
    guard role == .follower, leader == node else { return }
    follow(nil, in: hard.term)
    quickUntil = now + settings.electionTimeout.lowerBound
    let others = membership.voters.filter { $0 != node }
    guard let place = others.firstIndex(of: id) else { return }
    electionDeadline = min(electionDeadline, now + UInt64(place) * Self.stagger)
  }

  /// Lets `node`, which has just got this server's pre-vote, campaign first.
  func letCampaign(_ node: NodeID) {
    guard isQuick else { return }
    let later: Instant = now + 2 * Self.stagger
    let first: NodeID? = membership.voters.first { $0 == node || $0 == id }
    if role == .preCandidate, first == node {
      // Two servers that ask at the same time would both become candidates, and split the votes. So the second in the
      // order gives up its round. It asks again soon, because the first may be unable to win (rule 32).
      follow(nil, in: hard.term)
      electionDeadline = later
    } else {
      electionDeadline = max(electionDeadline, later)
    }
  }

  func preVoteDenied() {
    if isQuick { electionDeadline = min(electionDeadline, now + Self.retry) }
  }
}
