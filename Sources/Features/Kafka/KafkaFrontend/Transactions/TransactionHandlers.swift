import KafkaWire
import LogAPI
import LogOperations
import NIOCore
import TransactionCoordinator

/// The requests with which a producer begins, extends and ends its transactions.
enum TransactionHandlers {
  static func add(to routes: inout KafkaRoutes) {
    routes.add(addPartitions)
    routes.add(addOffsets)
    routes.add(end)
    routes.add(TransactionListing.list)
    routes.add(TransactionListing.describe)
    routes.add(ProducerListing.describe)
    routes.add(TransactionMarkers.write)
  }

  static func initialize(
    _ id: String, _ request: KafkaInitProducerIdRequest,
    _ call: KafkaCall<KafkaInitProducerIdResponse>
  ) {
    func failure(_ code: KafkaErrorCode) -> KafkaInitProducerIdResponse {
      KafkaInitProducerIdResponse { $0.errorCode = code }
    }
    guard let name = call.admit(transaction: id, or: failure) else { return }
    let isNew: Bool = request.producerId == -1
    guard isNew == (request.producerEpoch == -1) else {
      return call.respond(failure(.invalidRequest))
    }
    guard
      TimeAmount.milliseconds(Int64(request.transactionTimeoutMs))
        <= call.loop.configuration.maxTransactionTimeout
    else {
      call.loop.core.limitReports.note("kafka.maxTransactionTimeout", reachedBy: call.subject)
      return call.respond(failure(.invalidTransactionTimeout))
    }
    let known: ProducerClaim? =
      isNew ? nil : ProducerClaim(request.producerId, request.producerEpoch)
    call.transact(.initialize(timeoutMs: request.transactionTimeoutMs), for: name, as: known) {
      code, outcome in
      guard case .initialized(let new)? = outcome else { return failure(code) }
      return KafkaInitProducerIdResponse {
        ($0.producerId, $0.producerEpoch) = (Int64(clamping: new.id), Int16(clamping: new.epoch))
      }
    }
  }

  /// Adds all partitions or none.
  private static func addPartitions(
    _ request: KafkaAddPartitionsToTxnRequest, _ call: KafkaCall<KafkaTxnPartitionsResponse>
  ) {
    func response(_ code: KafkaErrorCode) -> KafkaTxnPartitionsResponse {
      KafkaTxnPartitionsResponse {
        $0.topics = request.topics.map { topic in topic.map { KafkaPartitionResult($0, code) } }
      }
    }
    guard call.admit(partitionCounts: request.topics.map(\.partitions.count)),
      let name = call.admit(transaction: request.transactionalId, or: response)
    else { return }
    call.map(request.topics) {
      check($0, call)
    } then: { topics in
      let logs: [String] = topics.flatMap { $0.logs }
      let count: Int = request.topics.reduce(0) { $0 + $1.partitions.count }
      guard logs.count == count else {
        return call.respond(
          KafkaTxnPartitionsResponse { $0.topics = topics.map { $0.results } }, elements: count
        )
      }
      call.transact(
        .addLogs(logs), for: name, as: ProducerClaim(request.producerId, request.producerEpoch)
      ) { code, outcome in
        if outcome == .done, !call.isOver { call.awaitInheritedOffsets(of: name) }
        return response(code)
      }
    }
  }

  /// The logs that may be added, and the errors for the case that any partition of the request may not.
  private static func check(_ topic: KafkaTopic<Int32>, _ call: AnyKafkaCall) -> (
    logs: [String], results: KafkaTopic<KafkaPartitionResult>
  ) {
    let isDenied: Bool = LogName.isValid(topic.name) && !call.authorize(.produce, on: topic.name)
    var logs: [String] = []
    let results: KafkaTopic<KafkaPartitionResult> = topic.map { index in
      if isDenied { return KafkaPartitionResult(index, .topicAuthorizationFailed) }
      guard let log = call.loop.core.log(topic: topic.name, partition: index) else {
        return KafkaPartitionResult(index, .unknownTopicOrPartition)
      }
      if LogName.isDefault(log.name) { return KafkaPartitionResult(index, .invalidTopicException) }
      logs.append(log.name)
      return KafkaPartitionResult(index, .operationNotAttempted)
    }
    return (logs, results)
  }

  private static func addOffsets(
    _ request: KafkaAddOffsetsToTxnRequest, _ call: KafkaCall<KafkaTxnResponse>
  ) {
    func response(_ code: KafkaErrorCode) -> KafkaTxnResponse {
      KafkaTxnResponse { $0.errorCode = code }
    }
    guard let name = call.admit(transaction: request.transactionalId, or: response),
      let group = call.admit(group: request.groupId, or: response)
    else { return }
    call.transact(
      .addGroup(group), for: name, as: ProducerClaim(request.producerId, request.producerEpoch)
    ) { code, outcome in
      if outcome == .done, !call.isOver { call.awaitOffsets(of: name) }
      return response(code)
    }
  }

  private static func end(_ request: KafkaEndTxnRequest, _ call: KafkaCall<KafkaTxnResponse>) {
    func response(_ code: KafkaErrorCode) -> KafkaTxnResponse {
      KafkaTxnResponse { $0.errorCode = code }
    }
    guard let name = call.admit(transaction: request.transactionalId, or: response) else { return }
    call.settleOffsets(of: name)
    call.transact(
      .end(commits: request.committed), for: name,
      as: ProducerClaim(request.producerId, request.producerEpoch)
    ) { code, _ in response(code) }
  }
}
