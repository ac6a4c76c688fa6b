package import ClusterProtocol
import LogState

/// A ConsumerGroupHeartbeat (KIP-848). Its claim has the member's epoch. Nil leaves a field as it is.
package struct KafkaHeartbeat: Sendable {
  package static let joinEpoch: Int32 = 0
  package static let leaveEpoch: Int32 = -1
  /// A static member leaves with this one, and its target waits for its next process.
  package static let restartEpoch: Int32 = -2

  /// Client and host of a member that joins. A session other than 0 is the server's default, also for other members.
  package var newMember: KafkaMemberState = .init()
  package var rebalanceMs: UInt32?
  /// This and the next three as in `KafkaConsumerState`.
  package var topics: [String]?
  package var pattern: String?
  package var assignor: String?
  package var rack: String?
  /// The topics that match the member's expression, and that it may consume, sorted.
  package var matched: [String]?
  /// Those of `topics` and `matched` in which the member may hold records.
  package var heldTopics: [String] = []
  /// Ids of logs.
  package var owned: [UInt64]?
  /// Without one, the request is never taken for a delayed one.
  package var connection: ConnectionStamp?

  package init() {}

  /// Whether it has more to say than `owned`.
  package var hasSettings: Bool {
    rebalanceMs != nil || topics != nil || pattern != nil || matched != nil || assignor != nil
      || rack != nil
  }

  /// About the most that it adds to the replicated state, apart from partitions.
  package var bytes: Int {
    hasSettings
      ? (matched ?? []).reduce(applied(to: newMember).bytes) { $0 + 4 + $1.utf8.count } : 0
  }

  func applied(to old: KafkaMemberState) -> KafkaMemberState {
    var (member, state): (KafkaMemberState, KafkaConsumerState) = (old, old.consumer ?? .init())
    (state.topics, state.rack) = (topics ?? state.topics, rack ?? state.rack)
    (state.pattern, state.assignor) = (pattern ?? state.pattern, assignor ?? state.assignor)
    (member.rebalanceMs, member.consumer) = (rebalanceMs ?? old.rebalanceMs, state)
    return member
  }

  /// Nil unless it has matches for an expression that the member, or another of its subject, has already.
  func withoutNewMatches(in group: KafkaGroup, _ request: KafkaGroupRequest) -> KafkaHeartbeat? {
    let own: String = group.members[request.claim.id]?.consumer?.pattern ?? ""
    let kept = Set(group.matches.topics(of: pattern ?? own, for: request.subject))
    guard let matched, !kept.isEmpty || pattern?.utf8.elementsEqual(own.utf8) != false else {
      return nil
    }
    var beat: KafkaHeartbeat = self
    beat.matched = matched.filter(kept.contains)
    beat.heldTopics = heldTopics.filter(kept.union(topics ?? []).contains)
    return beat
  }
}

/// What a member learns from a `KafkaHeartbeat`.
package struct KafkaShare: Equatable, Sendable {
  package var epoch: Int32
  /// Ids of logs; nil if the member knows them.
  package var partitions: [UInt64]?
  /// When to send the next heartbeat. librdkafka also takes it as that request's timeout, and so would never learn of a longer one.
  package var intervalMs: UInt32
}
