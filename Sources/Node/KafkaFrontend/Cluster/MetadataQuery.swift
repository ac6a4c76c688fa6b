import KafkaWire
import LogAPI
import LogOperations

/// Looks up the topics of a Metadata request in this server's committed state. Any thread.
struct MetadataQuery: Sendable {
  /// What has to happen before the response.
  struct Survey: Sendable {
    var firstDenied: String?
    /// Missing topics that an append over gRPC would create, too.
    var creatable: [String] = []
  }

  private enum Finding {
    case invalid, denied, missing, creatable
    case found(partitions: Int32)
  }

  private let request: KafkaMetadataRequest
  private let core: LogServiceCore
  private let permits: @Sendable (String, String?) -> Bool

  init(
    _ request: KafkaMetadataRequest, _ core: LogServiceCore,
    permits: @escaping @Sendable (String, String?) -> Bool
  ) {
    self.request = request
    self.core = core
    self.permits = permits
  }

  func survey() -> Survey {
    var survey = Survey()
    for name in names {
      switch find(name) {
      case .denied: survey.firstDenied = survey.firstDenied ?? name
      case .creatable: survey.creatable.append(name)
      case .invalid, .missing, .found: break
      }
    }
    return survey
  }

  /// - Parameters:
  ///   - isCurrent: if false, no topic is reported as unknown: clients would drop its records and assignments.
  ///   - refusals: why topics were not created.
  func response(_ brokers: BrokerList, isCurrent: Bool, refusals: [String: KafkaErrorCode])
    -> KafkaMetadataResponse
  {
    var response = KafkaMetadataResponse(
      brokers: brokers.brokers, clusterId: core.about.clusterID,
      controllerId: brokers.leader?.nodeId ?? -1)
    func topic(_ name: String, partitions: Int32) -> KafkaMetadataResponse.Topic {
      brokers.topic(
        name,
        leaderEpochs: core.leaderEpochs(of: name, partitions: partitions, through: brokers.term))
    }
    guard request.topics != nil else {
      response.topics = core.topics(where: isListed).map(topic)
      return response
    }
    response.topics = names.map { name in
      switch find(name) {
      case .found(let partitions): topic(name, partitions: partitions)
      case .invalid: .init(errorCode: .invalidTopicException, name: name)
      case .denied: .init(errorCode: .topicAuthorizationFailed, name: name)
      case .creatable: .init(errorCode: refusals[name] ?? .leaderNotAvailable, name: name)
      case .missing:
        .init(errorCode: isCurrent ? .unknownTopicOrPartition : .leaderNotAvailable, name: name)
      }
    }
    return response
  }

  /// Without repeats, with which a small request could ask for a huge response.
  private var names: [String] {
    var seen: Set<String> = []
    return (request.topics ?? []).map(\.name)
      .filter { !LogName.isValid($0) || seen.insert($0).inserted }
  }

  private func isListed(_ topic: String) -> Bool {
    permits("describe", topic) || permits("consume", topic)
  }

  private func find(_ name: String) -> Finding {
    guard LogName.isValid(name) else { return .invalid }
    guard isListed(name) || permits("produce", name) else { return .denied }
    if let partitions = core.partitionCount(of: name) { return .found(partitions: partitions) }
    let mayCreate =
      request.allowAutoTopicCreation && !LogName.isReserved(name) && permits("create", name)
      && permits("produce", name)
    return mayCreate ? .creatable : .missing
  }
}
