package import ClusterProtocol
import LogState

/// A ConsumerGroupHeartbeat (KIP-848). Its claim has the member's epoch. Nil leaves a field as it is.
package struct KafkaHeartbeat: Sendable {
  package static let joinEpoch: Int32 = 0
  package static let leaveEpoch: Int32 = -1
  /// A static member leaves with this one, and its target waits for its next process.
  package static let restartEpoch: Int32 = -2

  /// Client, host and session of a member that joins.
  package var newMember: KafkaMemberState = .init()
  package var rebalanceMs: UInt32?
  /// This and the next four as in `KafkaConsumerState`.
  package var topics: [String]?
  package var pattern: String?
  package var matched: [String]?
  package var assignor: String?
  package var rack: String?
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
  package var bytes: Int { hasSettings ? applied(to: newMember).bytes : 0 }

  func applied(to old: KafkaMemberState) -> KafkaMemberState {
    var (member, state): (KafkaMemberState, KafkaConsumerState) = (old, old.consumer ?? .init())
    (state.topics, state.matched) = (topics ?? state.topics, matched ?? state.matched)
    (state.pattern, state.assignor) = (pattern ?? state.pattern, assignor ?? state.assignor)
    state.rack = rack ?? state.rack
    (member.rebalanceMs, member.consumer) = (rebalanceMs ?? old.rebalanceMs, state)
    return member
  }

  /// Nil unless it has matches for the expression that the member has already.
  func withoutNewMatches(for state: KafkaConsumerState) -> KafkaHeartbeat? {
    guard let matched, pattern?.utf8.elementsEqual(state.pattern.utf8) != false else { return nil }
    let kept: Set<String> = Set(state.matched)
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
  /// When to send the next heartbeat.
  package var intervalMs: UInt32

  /// librdkafka also takes the interval as the timeout of its next heartbeat, so it must not be much shorter.
  package static func intervalMs(sessionMs: UInt32, isReconciling: Bool) -> UInt32 {
    min(sessionMs / 3, isReconciling ? 1_000 : 3_000)
  }
}
