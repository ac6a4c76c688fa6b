import GroupCoordinator
import KafkaWire
import LogOperations
import LogState
import TransactionCoordinator
import TransactionOperations

/// What all requests about transactions have in common.
extension AnyKafkaCall {
  /// Why this call cannot use a transactional id; nil if it can. All clients give up on `transactionalIdAuthorizationFailed`,
  /// but librdkafka retries most other codes until its timeout.
  func refusal(ofTransactionID id: String) -> (code: KafkaErrorCode, message: String)? {
    guard !id.isEmpty else { return (.invalidRequest, "the transactional id is empty") }
    guard let name = KafkaGroupName.escaping(id) else {
      return reported("a transactional id has at most \(KafkaGroupName.maxBytes) bytes")
    }
    guard authorize("transaction", on: name) else {
      return (.transactionalIdAuthorizationFailed, denial(of: "transaction", on: name))
    }
    return nil
  }

  /// The same for a request to the coordinator.
  func refusal(ofTransaction id: String) -> KafkaErrorCode? {
    refusal(ofTransactionID: id)?.code ?? (loop.isLeading ? nil : .notCoordinator)
  }

  /// The Java client shows only the code, so the server's log gets the reason.
  private func reported(_ reason: String) -> (code: KafkaErrorCode, message: String) {
    loop.core.limitReports.note(reason, reachedBy: subject)
    return (.transactionalIdAuthorizationFailed, reason)
  }
}

extension KafkaCall {
  /// The escaped name of a transactional id that this call may use. Otherwise responds.
  func admit(transaction id: String, or failure: (KafkaErrorCode) -> Response) -> String? {
    guard let code = refusal(ofTransaction: id) else { return KafkaGroupName.escaping(id) }
    respond(failure(code))
    return nil
  }

  /// Asks the coordinator, and responds.
  /// - Parameter response: gets the request's error, and the outcome if the coordinator has answered.
  func transact(
    _ action: TransactionRequest.Action, for name: String, as producer: ProducerClaim?,
    _ response: @escaping (KafkaErrorCode, TransactionOutcome?) -> Response
  ) {
    let partitions: Int =
      switch action {
      case .addLogs(let logs): logs.count
      case .commitOffsets(let offsets, _, _): offsets.count
      case .initialize, .addGroup, .end, .abort: 0
      }
    attempt(isLight: partitions <= 100) {
      [transactions = loop.core.transactions, connectionStamp, requester] () throws(OperationError)
      in
      try await transactions.run(
        action, for: name, as: producer, on: connectionStamp, by: requester)
    } then: { [self] result in
      switch result {
      case .failure(let error):
        loop.core.limitReports.note(error, of: requester)
        // Each request can be repeated. librdkafka and aiokafka do that after `notCoordinator`, but not after a timeout.
        let code: KafkaErrorCode = KafkaErrorCode(ofGroup: error, unknown: .notCoordinator)
        respond(response(code == .requestTimedOut ? .notCoordinator : code, nil))
      case .success(.failed(.staleConnection)):
        closeConnection(
          "its \(api.name) may be delayed: the leader has changed, or the producer has used a newer connection"
        )
      case .success(.failed(let failure)):
        respond(response(KafkaErrorCode(failure, in: api, version: version), .failed(failure)))
      case .success(let outcome): respond(response(KafkaErrorCode.none, outcome))
      }
    }
  }
}

extension KafkaErrorCode {
  init(_ failure: TransactionFailure, in api: APIKey, version: Int16) {
    // KIP-588 has added `producerFenced` to these versions.
    let knowsFenced: Bool = api != .txnOffsetCommit && version >= (api == .initProducerId ? 4 : 2)
    self =
      switch failure {
      case .unknownProducer: .invalidProducerIdMapping
      case .fenced: knowsFenced ? .producerFenced : .invalidProducerEpoch
      case .invalidState: .invalidTxnState
      case .invalidTimeout: .invalidTransactionTimeout
      case .noSuchLog: .unknownTopicOrPartition
      case .defaultLog: .invalidTopicException
      case .tooMany: .coordinatorNotAvailable
      case .tooLarge: .policyViolation
      // Producers do not know STALE_MEMBER_EPOCH.
      case .group(.staleEpoch): .illegalGeneration
      case .group(let refusal): KafkaErrorCode(ofGroup: refusal)
      case .staleConnection: .notCoordinator
      }
  }
}

extension ProducerClaim {
  /// Negative numbers match no producer.
  init(_ id: Int64, _ epoch: Int16) {
    self.init(id: UInt64(truncatingIfNeeded: id), epoch: UInt32(truncatingIfNeeded: epoch))
  }
}
