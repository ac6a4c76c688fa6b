import AccessControl
import AccessGate
import KafkaWire

/// What a subject may do in one kind of request. Handlers and operations ask for actions, but a request needs only that
/// part of an action which Kafka's ACL for it allows. Any thread.
struct RequestRights: Sendable {
  let api: APIKey
  let subject: String
  let gate: AccessGate

  /// - Parameter object: nil for any one.
  func permits(_ name: String, on object: String?) -> Bool {
    guard let action = Action(rawValue: name), permits(action, part(of: action), on: object) else {
      return false
    }
    guard let object, standsInForDescribe(action) else { return true }
    let decision: Authorizer.Decision = gate.currentRules.decide(
      subject: subject, action: .describe, part: .describeTopic, object: object)
    return decision.allowed || decision.rule?.grant?.hasPrefix(Grant.kafkaPrefix) != true
  }

  /// The same for any request.
  /// - Parameter part: nil for the whole action.
  func permits(_ action: Action, _ part: ActionPart?, on object: String?) -> Bool {
    let rules: Authorizer = gate.currentRules
    guard let object else {
      return rules.reach(subject: subject, action: action, part: part) != .none
    }
    return rules.allows(subject: subject, action: action, part: part, object: object)
  }

  /// Nil if the request needs the whole action.
  private func part(of action: Action) -> ActionPart? {
    switch (action, api) {
    // Each request for offsets also needs a right to their group.
    case (.cursor, _): .offsets
    case (.describe, .describeConfigs), (.describe, .createTopics): .describeSettings
    case (.group, .describeConfigs), (.group, .listConfigResources): .describeGroupSettings
    case (.group, .alterConfigs), (.group, .incrementalAlterConfigs): .changeGroupSettings
    case (.describe, _): .describeTopic
    case (.configure, .createPartitions): .addPartitions
    case (.create, .createPartitions): .createPartitions
    case (.configure, .alterConfigs), (.configure, .incrementalAlterConfigs): .changeSettings
    case (.group, .joinGroup), (.group, .syncGroup), (.group, .heartbeat), (.group, .leaveGroup),
      (.group, .offsetCommit), (.group, .addOffsetsToTxn), (.group, .txnOffsetCommit),
      (.group, .consumerGroupHeartbeat):
      .readGroup
    case (.group, .findCoordinator), (.group, .describeGroups), (.group, .listGroups),
      (.group, .offsetFetch), (.group, .consumerGroupDescribe):
      .describeGroup
    case (.group, .deleteGroups), (.group, .offsetDelete): .deleteGroup
    case (.transaction, .findCoordinator), (.transaction, .describeTransactions),
      (.transaction, .listTransactions):
      .describeTransaction
    case (.clusterRead, .describeConfigs), (.clusterRead, .listConfigResources):
      .describeBrokerSettings
    case (.clusterRead, _): .describeCluster
    default: nil
    }
  }

  /// Whoever uses a topic may describe it in these requests, unless an ACL denies that.
  private func standsInForDescribe(_ action: Action) -> Bool {
    switch api {
    case .metadata, .listOffsets, .offsetForLeaderEpoch, .offsetFetch, .describeTransactions,
      .describeGroups, .consumerGroupHeartbeat, .consumerGroupDescribe:
      action == .consume || action == .produce || action == .cursor
    default: false
    }
  }
}
