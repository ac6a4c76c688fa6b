import ClusterProtocol
import Raft

/// Decides which learner the leader turns into a voter next.
struct Promotion {
  private let delay: UInt64
  private let maxVoters: Int
  private var caughtUpSince: [NodeID: Instant] = [:]

  init(_ settings: ReplicaSettings) {
    (delay, maxVoters) = (settings.promotionDelay, settings.maxVoters)
  }

  mutating func roleChanged() { caughtUpSince = [:] }

  /// A learner that was added for that purpose or, if the group needs voters, one that has joined by itself.
  mutating func next(of members: [Member], at now: Instant, hasCaughtUp: (NodeID) -> Bool)
    -> NodeID?
  {
    let ready = members.filter { $0.isLearner && hasCaughtUp($0.id) }
    caughtUpSince = Dictionary(
      uniqueKeysWithValues: ready.map { ($0.id, caughtUpSince[$0.id] ?? now) })
    let voters = members.count { !$0.isLearner }
    return (ready.first(where: \.wantsVote) ?? neededVoter(among: ready, voters: voters, at: now))?
      .id
  }

  /// The joined learner to promote next; nil if the number of voters stays as it is. An even number survives the loss of
  /// no more voters than the odd one below it, so learners are promoted in pairs, or singly to make the number odd.
  private func neededVoter(among ready: [Member], voters: Int, at now: Instant) -> Member? {
    let waiting = ready.filter { member in
      member.mayVote
        && now.since(caughtUpSince[member.id] ?? now) >= delay
    }
    // The second of a pair is promoted when the change for the first one is committed.
    let needed = voters % 2 == 0 ? 1 : 2
    return voters + needed <= maxVoters && waiting.count >= needed ? waiting.first : nil
  }
}
