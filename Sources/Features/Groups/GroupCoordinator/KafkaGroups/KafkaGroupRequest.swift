package import ClusterProtocol
package import Replication
package import LogState

/// A request of one of Kafka's group protocols, or about a group's offsets.
package struct KafkaGroupRequest: Sendable {
  package enum Action: Sendable {
    case join(KafkaJoin)
    /// Only the group's leader has assignments, by the ids of the members.
    case sync([String: [UInt8]])
    case heartbeat
    case consumerHeartbeat(KafkaHeartbeat)
    case leave([KafkaMemberClaim])
    case commit([KafkaOffset])
    /// Removes the offsets of these logs, if the group still has the claim's generation. A subscription goes with the last
    /// offset of its topic.
    case deleteOffsets([String])
    /// Deletes an empty group, if it has offsets only in the logs with these ids.
    case delete(logs: Set<UInt64>)
    /// An edit for `KafkaGroupSettings.applying`. It may create the group.
    case configure(KafkaGroupSettings)
  }

  /// Escaped by `KafkaGroupName`.
  package let name: String
  package let subject: String
  package let claim: KafkaMemberClaim
  package let action: Action

  package init(
    _ name: String, subject: String, as claim: KafkaMemberClaim = .init(), _ action: Action
  ) {
    (self.name, self.subject, self.claim, self.action) = (name, subject, claim, action)
  }

  var isDeletion: Bool {
    switch action {
    case .delete, .deleteOffsets: true
    default: false
    }
  }

  /// About the most that it adds to the replicated state.
  package var stateBytes: Int {
    switch action {
    case .commit(let offsets):
      let each: Int = 40 + name.utf8.count + subject.utf8.count
      return offsets.reduce(0) { $0 + each + $1.metadata.utf8.count }
    case .join(let join): return join.member.bytes
    case .consumerHeartbeat(let beat): return beat.bytes
    case .sync(let assignments): return assignments.values.reduce(0) { $0 + $1.count }
    case .configure: return 40 + name.utf8.count + subject.utf8.count
    default: return 0
    }
  }

  /// Whether it adds state that no operator can delete.
  var addsMember: Bool {
    switch action {
    case .join: claim.id.isEmpty
    case .consumerHeartbeat: claim.generation == KafkaHeartbeat.joinEpoch
    default: false
    }
  }

  package var isHeartbeat: Bool {
    switch action {
    case .heartbeat, .consumerHeartbeat: true
    default: false
    }
  }

  /// Whether it is a heartbeat with settings or partitions.
  var reports: Bool {
    if case .consumerHeartbeat(let beat) = action {
      beat.hasSettings || beat.owned != nil
    } else {
      false
    }
  }

  /// Whether it only repeats a member's settings, or moves offsets. Such a commit may let retention free space.
  func addsNothing(to state: ReplicatedState) -> Bool {
    if case .consumerHeartbeat(let beat) = action,
      let group = state.kafkaGroups[name], let member = group.members[claim.id]
    {
      return beat.applied(to: member).bytes <= member.bytes
        && beat.matched?.allSatisfy(Set(group.matches.topics(of: member)).contains) != false
    }
    guard case .commit(let offsets) = action else { return false }
    let cursor: String = KafkaGroupName.cursorPrefix + name
    return offsets.allSatisfy { (offset: KafkaOffset) -> Bool in
      let old: CursorState? = state.cursors[cursor, of: state.logs[offset.log]?.id ?? 0]
      return offset.metadata.utf8.count <= old?.metadata.utf8.count ?? -1
    }
  }

  func deletes(in state: ReplicatedState) -> Bool {
    switch action {
    case .delete:
      state.kafkaGroups[name]?.phase == .empty
        && !state.transactions.hasPendingOffsets(ofGroup: name)
    case .deleteOffsets(let logs):
      logs.compactMap { $0 == GroupSource.defaultLog ? 0 : state.logs[$0]?.id }
        .contains { state.cursors[KafkaGroupName.cursorPrefix + name, of: $0] != nil }
    default: false
    }
  }
}

extension Command {
  package static func kafkaGroup(_ request: KafkaGroupRequest) -> Command { .coordinated(request) }
}

extension CommandOutcome {
  package static func kafkaGroup(_ outcome: KafkaGroupOutcome) -> CommandOutcome {
    .coordinated(CoordinatorAnswer(outcome))
  }
}

/// Who a client says that it is.
package struct KafkaMemberClaim: Equatable, Sendable {
  /// Empty if it has none.
  package var id: String
  /// Empty unless the member is static.
  package var instance: String
  /// Or the member's epoch. Negative for a client that manages its partitions itself.
  package var generation: Int32
  /// Of a heartbeat: the `ConnectionStamp.number` of its connection.
  package var connection: UInt64?
  /// Of a commit: whether its client id is that of Kafka's admin client.
  package var isAdminClient: Bool = false

  package init(_ id: String = "", instance: String? = nil, generation: Int32 = -1) {
    (self.id, self.instance, self.generation) = (id, instance ?? "", generation)
  }
}

package struct KafkaJoin: Sendable {
  /// Its id is one that nobody has had, for a client without one. Subject and instance are taken from the request.
  package var member: KafkaMemberState
  package var protocolType: String
  /// The topics of a consumer's subscription in which it may hold records.
  package var topics: [String] = []
  /// Whether the client can be given its id first (KIP-394), so that a repeated request adds no second member.
  package var takesIDFirst = false
  /// Without one, the request is never taken for a delayed one.
  package var connection: ConnectionStamp?
  /// Whether a static member can restart without a rebalance, given its old and new subscription.
  package var mayResume: @Sendable (_ old: [UInt8], _ new: [UInt8], _ assignment: [UInt8]) -> Bool =
    { _, _, _ in true }

  package init(_ member: KafkaMemberState, protocolType: String) {
    (self.member, self.protocolType) = (member, protocolType)
  }
}

package struct KafkaOffset: Sendable {
  package static let maxMetadataBytes = 4_096

  /// The partition's log.
  package var log: String
  /// Nil removes the offset.
  package var next: UInt64?
  package var metadata: String
  /// The one in which the client has reached `next`; -1 if it does not say.
  package var leaderEpoch: Int32

  package init(_ log: String, next: UInt64?, metadata: String = "", leaderEpoch: Int32 = -1) {
    (self.log, self.next, self.metadata, self.leaderEpoch) = (log, next, metadata, leaderEpoch)
  }
}

package enum KafkaGroupOutcome: Equatable, Sendable {
  case done
  /// The client must join again, with this id.
  case idRequired(String)
  case joined(KafkaGeneration)
  case assigned([UInt8])
  case share(KafkaShare)
  /// For each offset or leaving member: why it has failed, or nil.
  case each([KafkaGroupRefusal?])
  case failed(KafkaGroupRefusal)
}

/// What a member learns by joining.
package struct KafkaGeneration: Equatable, Sendable {
  package var number: Int32
  package var protocolName: String
  package var leader: String
  package var member: String
  /// Only for the leader.
  package var members: [KafkaMemberState]
}

package enum KafkaGroupRefusal: Error, Equatable, Sendable {
  case unknownMember
  /// Another process has joined with the same instance.
  case fencedInstance
  /// The member with this instance has not left.
  case unreleasedInstance
  case otherGeneration
  /// The member must drop its partitions, and join again.
  case fencedEpoch
  /// The member may repeat its request in its current epoch.
  case staleEpoch
  case rebalancing
  case noCommonProtocol
  /// A group of distlog's own clients has this name.
  case nativeGroup
  case notFound
  /// The group has members, or offsets in an open transaction.
  case notEmpty
  /// A limit of groups, members, offsets or their bytes is reached. The text names it for operators.
  case tooMany(String)
  case noSuchLog
  case beyondEnd
  /// The offset follows records that were given up.
  case abandonedOffset
  /// The request has to be repeated.
  case interrupted
  /// The client may have given up this join. Its connection must be closed without an answer.
  case staleConnection
}
