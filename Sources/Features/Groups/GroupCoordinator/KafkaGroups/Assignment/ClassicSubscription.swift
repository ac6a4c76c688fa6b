import ClusterProtocol
import KafkaWire
import LogState

/// What a consumer of the classic protocol has said in its last join.
struct ClassicSubscription {
  /// Sorted.
  let topics: [String]
  /// Ids of logs.
  let owned: [UInt64]

  /// Nil if the member's metadata is not that of a consumer, or names too many topics.
  init?(of member: KafkaMemberState, _ logs: LogTable) {
    guard Self.topicCount(of: member) <= KafkaGroup.maxNamedTopics,
      let bytes = member.protocols.first?.metadata,
      let named = try? ConsumerSubscription(bytes).topics,
      let partitions = try? ConsumerSubscription.owned(in: bytes)
    else { return nil }
    (topics, owned) = (Set(named.filter(LogTable.mayNameTopic)).sorted(), logs.ids(of: partitions))
  }

  /// It decodes no name.
  static func topicCount(of member: KafkaMemberState) -> Int {
    var reader = KafkaReader(member.protocols.first?.metadata ?? [])
    _ = try? reader.int16()
    return Int((try? reader.int32()) ?? 0)
  }
}

extension KafkaGroup {
  /// Their members need no data from the group's leader, although librdkafka sends some.
  private static let stockAssignors: [String] = [
    "range", "roundrobin", "sticky", "cooperative-sticky",
  ]

  /// Lets the server assign from now on. Each member holds all that it may still be using.
  mutating func adoptAssignments(_ logs: LogTable) throws(KafkaGroupRefusal) {
    for var member in members {
      guard hasConsumers, let subscription = ClassicSubscription(of: member, logs),
        let assignment = try? ConsumerAssignment(member.assignment),
        !assignment.hasUserData
          || member.protocols.contains(where: { Self.stockAssignors.contains($0.name) })
      else { throw .noCommonProtocol }
      var state = KafkaConsumerState()
      state.epoch = epoch(of: member)
      state.commitEpoch = member.consumer?.commitEpoch ?? state.epoch
      (state.topics, state.assigned) = (subscription.topics, logs.ids(of: assignment.topics))
      (state.target, state.revoking) = (state.assigned, subscription.owned.without(state.assigned))
      state.mustRejoin = phase == .joining
      member.consumer = state
      put(member)
    }
    // The assignments of a stable group stay until something else changes.
    phase = phase == .stable ? .reconciling : .assigning
    (serverAssigns, protocolType, leader) = (true, Self.consumerType, "")
  }
}
