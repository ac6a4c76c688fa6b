import ClusterProtocol
import KafkaWire
import LogState

/// What a consumer of the classic protocol has said in its last join.
struct ClassicSubscription {
  /// Sorted.
  let topics: [String]
  /// Ids of logs.
  let owned: [UInt64]

  /// Nil if the member's metadata is not that of a consumer.
  init?(of member: KafkaMemberState, _ logs: LogTable) {
    guard let bytes = member.protocols.first?.metadata,
      let named = try? ConsumerSubscription(bytes).topics,
      let partitions = try? ConsumerSubscription.owned(in: bytes)
    else { return nil }
    (topics, owned) = (Set(named.filter(LogTable.mayNameTopic)).sorted(), logs.ids(of: partitions))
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
      state.epoch = member.consumer?.epoch ?? UInt32(generation)
      state.commitEpoch = member.consumer?.commitEpoch ?? state.epoch
      (state.topics, state.assigned) = (subscription.topics, logs.ids(of: assignment.topics))
      (state.target, state.revoking) = (state.assigned, subscription.owned.without(state.assigned))
      state.mustRejoin = phase == .joining
      member.consumer = state
      put(member)
    }
    (serverAssigns, phase, protocolType, leader) = (true, .assigning, Self.consumerType, "")
  }
}
