import ClusterProtocol
import ReplicaAccess
import KafkaWire
import LogAPI
import Replication
import LogOperations
import LogState
import Logging
import Raft

/// Answers the requests about the cluster, on any server.
final class ClusterHandlers {
  /// Maximum number of topics that one request creates. The client asks again for the others.
  private static let maxCreations = 16
  /// Answers about more topics are built on another thread.
  private static let maxInlineTopics = 8
  /// Memory for one answer of FindCoordinator, with its message.
  private static let coordinatorBytes: Int = 1 << 10

  private let loop: KafkaLoop
  private let waiters: LeaderWaiters

  init(_ loop: KafkaLoop) {
    self.loop = loop
    waiters = LeaderWaiters(loop)
  }

  func add(to routes: inout KafkaRoutes) {
    routes.add(metadata)
    routes.add(findCoordinator)
    routes.add(describeCluster)
    routes.add(describeQuorum)
    routes.add(listConfigResources)
    routes.add(FolderListing.describe)
  }

  private func metadata(_ request: KafkaMetadataRequest, _ call: KafkaCall<KafkaMetadataResponse>) {
    var request = request
    if !loop.configuration.createsTopics { request.allowAutoTopicCreation = false }
    if call.version == 0, request.topics?.isEmpty == true { request.topics = nil }
    // These versions have ids, but their responses cannot name a topic by its id alone.
    for place in call.version < 12 ? request.topics?.indices ?? 0..<0 : 0..<0 {
      request.topics?[place].topicId = .zero
    }
    let query = MetadataQuery(request, loop.core, call.rights, permits: call.callerPermits)
    let isSmall = request.topics?.count ?? .max <= Self.maxInlineTopics
    func respond(_ brokers: BrokerList, _ isCurrent: Bool, _ refusals: [String: KafkaErrorCode]) {
      let answer: @Sendable () -> KafkaMetadataResponse = {
        query.response(brokers, isCurrent: isCurrent, refusals: refusals)
      }
      if isSmall { call.respond(answer()) } else { call.respond(inBackground: answer) }
    }
    confirmLeader(for: call) { [self] brokers, isCurrent in
      func proceed(_ survey: MetadataQuery.Survey) {
        if let denied = survey.firstDenied { _ = call.authorize(denied.action, on: denied.topic) }
        guard isCurrent, !survey.creatable.isEmpty else { return respond(brokers, isCurrent, [:]) }
        if survey.creatable.count > Self.maxCreations {
          loop.core.limitReports.note(
            "\(Self.maxCreations) new topics in one Metadata request", reachedBy: call.subject)
        }
        create(survey.creatable.prefix(Self.maxCreations), for: call) { [self] refusals in
          confirmLeader(for: call) { respond($0, $1, refusals) }
        }
      }
      if isSmall { return proceed(query.survey()) }
      call.inBackground({ query.survey() }, then: proceed)
    }
  }

  /// Passes `done` the errors of the topics for which a retry is of no use.
  private func create(
    _ topics: ArraySlice<String>, for call: AnyKafkaCall,
    then done: @escaping ([String: KafkaErrorCode]) -> Void
  ) {
    let (dispatcher, requester) = (loop.core.dispatcher, call.forwardingRequester)
    let reports: LimitReports = loop.core.limitReports
    let partitions = UInt32(loop.defaultPartitions)
    call.run(
      {
        var refusals: [String: KafkaErrorCode] = [:]
        for topic in topics {
          do throws(OperationError) {
            let request = CreateLogRequest(topic: topic, partitions: partitions)
            try await dispatcher.run(.createLog, request, by: requester)
          } catch {
            reports.note(error, of: requester)
            let code = KafkaErrorCode(error)
            guard [.policyViolation, .unsupportedVersion, .topicAlreadyExists].contains(code) else {
              break
            }
            if code != .topicAlreadyExists {
              refusals[topic] = code == .policyViolation ? code : .invalidTopicException
            }
          }
        }
        return refusals
      }, then: done)
  }

  private func describeCluster(
    _ request: KafkaDescribeClusterRequest, _ call: KafkaCall<KafkaDescribeClusterResponse>
  ) {
    guard request.endpointType == 1 else {
      let message: String = "distlog has no controller endpoints: connect to its brokers"
      return call.respond(
        .init { ($0.errorCode, $0.errorMessage) = (.mismatchedEndpointType, message) })
    }
    confirmLeader(for: call) { [self] list, _ in
      var response: KafkaDescribeClusterResponse = .init {
        ($0.clusterId, $0.controllerId) = (loop.core.about.clusterID, list.leader?.nodeId ?? -1)
      }
      let listed = list.brokers + (request.includeFencedBrokers ? list.fenced : [])
      response.brokers = listed.enumerated().map { place, broker in
        .init {
          ($0.brokerId, $0.host, $0.port) = (broker.nodeId, broker.host, broker.port)
          $0.isFenced = place >= list.brokers.count
        }
      }
      if request.includeClusterAuthorizedOperations {
        response.clusterAuthorizedOperations = KafkaOperation.bitsOnCluster(call.rights)
      }
      call.respond(response)
    }
  }

  private func describeQuorum(
    _ request: KafkaDescribeQuorumRequest, _ call: KafkaCall<KafkaDescribeQuorumResponse>
  ) {
    confirmLeader(for: call) { brokers, _ in QuorumListing.describe(request, brokers, call) }
  }

  private func listConfigResources(
    _ request: KafkaListConfigResourcesRequest, _ call: KafkaCall<KafkaListConfigResourcesResponse>
  ) {
    confirmLeader(for: call) { brokers, _ in ConfigResourceListing.list(request, brokers, call) }
  }

  private func findCoordinator(
    _ request: KafkaFindCoordinatorRequest, _ call: KafkaCall<KafkaFindCoordinatorResponse>
  ) {
    let keys: [String] = call.version >= 4 ? request.coordinatorKeys : [request.key]
    guard call.reserve(keys.count * Self.coordinatorBytes) else {
      return call.closeConnection("no memory for the coordinators of \(keys.count) groups")
    }
    confirmLeader(for: call) { brokers, _ in
      call.map(keys) {
        Self.coordinator(of: $0, type: request.keyType, brokers.leader, call)
      } then: { all in
        var response: KafkaFindCoordinatorResponse = .init { $0.coordinators = all }
        if let only = all.first {
          (response.errorCode, response.errorMessage) = (only.errorCode, only.errorMessage)
          (response.nodeId, response.host, response.port) = (only.nodeId, only.host, only.port)
        }
        call.respond(response, elements: all.count)
      }
    }
  }

  private static func coordinator(
    of key: String, type: Int8, _ leader: KafkaMetadataResponse.Broker?, _ call: AnyKafkaCall
  ) -> KafkaFindCoordinatorResponse.Coordinator {
    func refusal(_ code: KafkaErrorCode, _ message: String)
      -> KafkaFindCoordinatorResponse.Coordinator
    {
      .init { ($0.key, $0.errorCode, $0.errorMessage) = (key, code, message) }
    }
    switch type {
    case 0:
      let name: String = KafkaGroupName.escaping(group: key) ?? key
      if call.authorize("group", on: name) { break }
      return refusal(.groupAuthorizationFailed, call.denial(of: "group", on: name))
    case 1:
      if let (code, message) = call.refusal(ofTransactionID: key) {
        return refusal(code, message)
      }
    default: return refusal(.invalidRequest, "the key type \(type) is not supported")
    }
    guard let leader else {
      return refusal(.coordinatorNotAvailable, "the cluster has no leader with a Kafka address")
    }
    return .init {
      ($0.key, $0.nodeId, $0.host, $0.port) = (key, leader.nodeId, leader.host, leader.port)
    }
  }

  private func confirmLeader(
    for call: AnyKafkaCall, then done: @escaping (BrokerList, _ isCurrent: Bool) -> Void
  ) {
    waiters.hold(call) { [self] isCurrent in
      if case .stale = loop.core.runner.fitness.obstacle(to: .serveReads) {
        return call.closeConnection("this server \(Fitness.Condition.stale.text)")
      }
      let brokers = brokers(for: call)
      // Clients try another server then. An empty list would leave some without any.
      guard !brokers.brokers.isEmpty else {
        return call.closeConnection("the cluster has not stored its Kafka addresses yet")
      }
      if brokers.leader == nil, let leader = loop.core.runner.status.leaderEntry, isCurrent {
        loop.logger.warning(
          "the leader has no Kafka port: set listen.kafka on all servers",
          metadata: ["leader": "\(leader.name)"])
      }
      done(brokers, isCurrent)
    }
  }

  private func brokers(for call: AnyKafkaCall) -> BrokerList {
    let (runner, (host, port)) = (loop.core.runner, loop.configuration.advertised)
    return BrokerList(
      runner.status, own: loop.ownID,
      advertised: (host, port == 0 ? call.localPort : port), external: call.externalHosts)
  }
}
