import KafkaWire
import LogAPI
import LogOperations

/// Looks up the topics of a Metadata request in this server's committed state. Any thread.
struct MetadataQuery: Sendable {
  /// What has to happen before the response.
  struct Survey: Sendable {
    var firstDenied: (action: String, topic: String)?
    /// Missing topics that an append over gRPC would create, too.
    var creatable: [String] = []
  }

  private typealias Topic = KafkaMetadataResponse.Topic

  private enum Finding {
    case invalid, missing, creatable
    case denied(action: String)
    /// The first partition.
    case found(LogHandle)
  }

  private let request: KafkaMetadataRequest
  private let core: LogServiceCore
  private let rights: RequestRights
  private let permits: @Sendable (String, String?) -> Bool

  init(
    _ request: KafkaMetadataRequest, _ core: LogServiceCore, _ rights: RequestRights,
    permits: @escaping @Sendable (String, String?) -> Bool
  ) {
    self.request = request
    self.core = core
    self.rights = rights
    self.permits = permits
  }

  func survey() -> Survey {
    var survey = Survey()
    for name in names {
      switch find(name) {
      case .denied(let action): survey.firstDenied = survey.firstDenied ?? (action, name)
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
    var response: KafkaMetadataResponse = KafkaMetadataResponse {
      ($0.brokers, $0.clusterId) = (brokers.brokers, core.about.clusterID)
      $0.controllerId = brokers.leader?.nodeId ?? -1
    }
    if request.includeClusterAuthorizedOperations {
      response.clusterAuthorizedOperations = KafkaOperation.bitsOnCluster(rights)
    }
    guard request.topics != nil else {
      // Clients match their regular expressions with this list, so it has no queues.
      response.topics = core.topics(where: isListed).compactMap { name, _ in
        core.log(topic: name, partition: 0).flatMap { $0.isQueue ? nil : topic($0, brokers) }
      }
      return response
    }
    response.topics = names.map { name in
      let code: KafkaErrorCode
      switch find(name) {
      case .found(let first): return topic(first, brokers)
      case .invalid: code = .invalidTopicException
      case .denied(let action):
        // A server that is behind does not know whether the topic has to be created.
        code = isCurrent || action == "describe" ? .topicAuthorizationFailed : .leaderNotAvailable
      case .creatable: code = refusals[name] ?? .leaderNotAvailable
      case .missing: code = isCurrent ? .unknownTopicOrPartition : .leaderNotAvailable
      }
      return Topic { ($0.errorCode, $0.name) = (code, name) }
    }
    response.topics += ids.map { id in
      let code: KafkaErrorCode
      switch core.topic(id: id).map(find) {
      case .found(let first) where first.topicID == id: return topic(first, brokers)
      case .denied: code = .topicAuthorizationFailed
      default: code = isCurrent ? .unknownTopicId : .leaderNotAvailable
      }
      return Topic { ($0.errorCode, $0.topicId) = (code, id) }
    }
    return response
  }

  private func topic(_ first: LogHandle, _ brokers: BrokerList) -> Topic {
    let epochs: [Int32] = core.leaderEpochs(
      of: first.name, partitions: max(1, Int32(first.partitions)), through: brokers.term)
    var topic: Topic = Topic { ($0.name, $0.topicId) = (first.name, first.topicID) }
    topic.partitions = brokers.partitions(leaderEpochs: epochs)
    if request.includeTopicAuthorizedOperations {
      topic.topicAuthorizedOperations = KafkaOperation.bits(onTopic: first.name, rights)
    }
    return topic
  }

  /// Without repeats, with which a small request could ask for a huge response.
  private var names: [String] {
    var seen: Set<String> = []
    return (request.topics ?? []).filter { $0.topicId == .zero }.map { $0.name ?? "" }
      .filter { !LogName.isValid($0) || seen.insert($0).inserted }
  }

  private var ids: [KafkaUUID] {
    var seen: Set<KafkaUUID> = [.zero]
    return (request.topics ?? []).map(\.topicId).filter { seen.insert($0).inserted }
  }

  private func isListed(_ topic: String) -> Bool {
    permits("describe", topic) || permits("consume", topic)
  }

  private func find(_ name: String) -> Finding {
    guard LogName.isValid(name) else { return .invalid }
    guard isListed(name) || permits("produce", name) else { return .denied(action: "describe") }
    if let first = core.log(topic: name, partition: 0) { return .found(first) }
    guard request.allowAutoTopicCreation, !LogName.isReserved(name) else { return .missing }
    guard permits("create", name) else { return .denied(action: "create") }
    return permits("produce", name) ? .creatable : .denied(action: "produce")
  }
}
