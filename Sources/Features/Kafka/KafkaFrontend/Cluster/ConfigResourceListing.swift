import GroupOperations
import KafkaWire
import LogOperations
import LogState

/// Answers ListConfigResources: the brokers, and the topics and configured groups that the caller may describe.
enum ConfigResourceListing {
  private typealias Resource = KafkaListConfigResourcesResponse.Resource

  /// Memory for a resource and its encoding, with the name of a topic.
  private static let bytesOfResource: Int = 320

  static func list(
    _ request: KafkaListConfigResourcesRequest, _ brokers: BrokerList,
    _ call: KafkaCall<KafkaListConfigResourcesResponse>
  ) {
    // Version 0 lists subscriptions to the metrics of clients. There are none.
    guard call.version > 0 else { return call.respond(.init()) }
    guard BrokerSettings.authorize(call) else {
      return call.respond(.init { $0.errorCode = .clusterAuthorizationFailed })
    }
    let asked = Set(request.resourceTypes)
    let kinds = ConfigResource.allCases.filter { asked.isEmpty || asked.contains($0.rawValue) }
    guard kinds.count >= asked.count else {
      return call.respond(.init { $0.errorCode = .unsupportedVersion })
    }
    call.run { [groups = call.loop.core.kafkaGroups] in
      try? await groups.known().groups
    } then: { groups in
      guard let groups else { return call.closeConnection("the server is stopping") }
      list(kinds, brokers, groups, call)
    }
  }

  private static func list(
    _ kinds: [ConfigResource], _ brokers: BrokerList, _ groups: KafkaGroupTable,
    _ call: KafkaCall<KafkaListConfigResourcesResponse>
  ) {
    call.inBackground { [core = call.loop.core, permits = call.callerPermits] () -> [Resource] in
      kinds.flatMap { kind -> [Resource] in
        let names: [String] =
          switch kind {
          case .topic: core.topics(where: { permits("describe", $0) }).map(\.name)
          case .broker, .logger: brokers.brokers.map { String($0.nodeId) }
          case .group:
            groups.all.filter { !$0.settings.areDefaults && permits("group", $0.name) }
              .map { KafkaGroupName.id(of: $0.name) }
          case .clientMetrics: []
          }
        return names.map { name in
          Resource { ($0.resourceName, $0.resourceType) = (name, kind.rawValue) }
        }
      }
    } then: { all in
      guard call.reserve(all.count * bytesOfResource) else {
        return call.closeConnection("no memory for a list of \(all.count) resources")
      }
      call.respond(.init { $0.configResources = all }, elements: all.count)
    }
  }
}
