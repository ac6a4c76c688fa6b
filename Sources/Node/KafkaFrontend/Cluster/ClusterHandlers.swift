import ClusterProtocol
import CommitLog
import GroupAccess
import KafkaWire
import LogAPI
import LogGroup
import LogOperations
import Logging
import Raft

/// Answers Metadata and FindCoordinator, on any server.
final class ClusterHandlers {
  /// Maximum number of topics that one request creates. The client asks again for the others.
  private static let maxCreations = 16
  /// Answers about more topics are built on another thread.
  private static let maxInlineTopics = 8

  private let loop: KafkaLoop
  private let waiters: LeaderWaiters

  init(_ loop: KafkaLoop) {
    self.loop = loop
    waiters = LeaderWaiters(loop)
  }

  func add(to routes: inout KafkaRoutes) {
    routes.add(metadata)
    routes.add(findCoordinator)
  }

  private func metadata(_ request: KafkaMetadataRequest, _ call: KafkaCall<KafkaMetadataResponse>) {
    var request = request
    if !loop.configuration.createsTopics { request.allowAutoTopicCreation = false }
    let query = MetadataQuery(request, loop.core, permits: call.callerPermits)
    let isSmall = request.topics?.count ?? .max <= Self.maxInlineTopics
    func respond(_ brokers: BrokerList, _ isCurrent: Bool, _ refusals: [String: KafkaErrorCode]) {
      let answer: @Sendable () -> KafkaMetadataResponse = {
        query.response(brokers, isCurrent: isCurrent, refusals: refusals)
      }
      if isSmall { call.respond(answer()) } else { call.respond(inBackground: answer) }
    }
    confirmLeader(for: call) { [self] brokers, isCurrent in
      func proceed(_ survey: MetadataQuery.Survey) {
        if let denied = survey.firstDenied { _ = call.authorize("describe", on: denied) }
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
    let (commands, requester) = (loop.core.commands, call.forwardingRequester)
    let reports: LimitReports = loop.core.limitReports
    let partitions = UInt32(loop.defaultPartitions)
    call.run(
      {
        var refusals: [String: KafkaErrorCode] = [:]
        for topic in topics {
          do throws(OperationError) {
            let request = CreateLogRequest(topic: topic, partitions: partitions)
            _ = try await commands.run(request, by: requester)
          } catch {
            reports.note(error, of: requester)
            let code = KafkaErrorCode(error)
            guard code == .policyViolation || code == .topicAlreadyExists else { break }
            if code == .policyViolation { refusals[topic] = code }
          }
        }
        return refusals
      }, then: done)
  }

  private func findCoordinator(
    _ request: KafkaFindCoordinatorRequest, _ call: KafkaCall<KafkaFindCoordinatorResponse>
  ) {
    func refuse(_ code: KafkaErrorCode, _ message: String) {
      call.respond(.init(errorCode: code, errorMessage: message))
    }
    guard request.keyType != 1 else {
      let message = "distlog does not support transactions: unset transactional.id"
      loop.logger.info(
        "a Kafka client asks for transactions, which are not supported",
        metadata: ["subject": "\(call.subject)", "peer": "\(call.clientHost)"])
      // Clients take this code as fatal. They retry most others until their timeout.
      return refuse(.transactionalIdAuthorizationFailed, message)
    }
    guard request.keyType == 0 else {
      return refuse(.invalidRequest, "the key type \(request.keyType) is not supported")
    }
    guard call.authorize("group", on: request.key) else {
      return refuse(
        .groupAuthorizationFailed,
        "\"\(call.subject)\" lacks the action \"group\" on \"\(PortLog.shortened(request.key))\"")
    }
    confirmLeader(for: call) { brokers, _ in
      guard let leader = brokers.leader else {
        return refuse(.coordinatorNotAvailable, "the cluster has no leader with a Kafka address")
      }
      call.respond(.init(nodeId: leader.nodeId, host: leader.host, port: leader.port))
    }
  }

  private func confirmLeader(
    for call: AnyKafkaCall, then done: @escaping (BrokerList, _ isCurrent: Bool) -> Void
  ) {
    waiters.hold(call) { [self] isCurrent in
      let brokers = brokers(for: call)
      // Clients try another server then. An empty list would leave some without any.
      guard !brokers.brokers.isEmpty else {
        let refusal = isCurrent ? loop.levelRefusal : nil
        return call.closeConnection(refusal ?? "the cluster has not stored its Kafka addresses yet")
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
      runner.status, own: NodeID(runner.identity.storageID),
      advertised: (host, port == 0 ? call.localPort : port))
  }
}
