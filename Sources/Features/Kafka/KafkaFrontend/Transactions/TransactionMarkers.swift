import ReplicaAccess
import KafkaWire
import Replication
import LogOperations
import LogState
import TransactionCoordinator

/// Answers WriteTxnMarkers as `kafka-transactions.sh abort` sends it: with one marker, which aborts. Kafka would abort only the
/// records in the named partitions. Here the whole transaction is aborted, so that it stays atomic.
enum TransactionMarkers {
  static func write(
    _ request: KafkaWriteTxnMarkersRequest, _ call: KafkaCall<KafkaWriteTxnMarkersResponse>
  ) {
    func refuse(_ code: KafkaErrorCode) {
      call.respond(inBackground: { response(to: request, code) })
    }
    guard call.authorize("transaction", on: nil) else {
      return refuse(.transactionalIdAuthorizationFailed)
    }
    guard request.markers.count == 1, let marker = request.markers.first, !marker.transactionResult,
      marker.topics.contains(where: { !$0.partitions.isEmpty })
    else { return refuse(.invalidRequest) }
    guard call.admit(partitionCounts: marker.topics.map(\.partitions.count)) else { return }
    let producer: ProducerClaim = ProducerClaim(marker.producerId, marker.producerEpoch)
    let core: LogServiceCore = call.loop.core
    call.confirmLeadership { failure in
      if let failure { return refuse(failure) }
      guard let found = core.runner.logs.named.transactions[producer: producer.id] else {
        return refuse(.invalidProducerIdMapping)
      }
      guard call.authorize("transaction", on: found.id) else {
        return refuse(.transactionalIdAuthorizationFailed)
      }
      let logs: Set<UInt64> = found.logs
      call.map(marker.topics) { topic -> Bool in
        topic.partitions.allSatisfy {
          logs.contains(core.log(topic: topic.name, partition: $0)?.id ?? UInt64.max)
        }
      } then: { areIncluded in
        guard !areIncluded.contains(false) else { return refuse(.invalidTxnState) }
        call.transact(.abort, for: found.id, as: producer) { code, _ in
          let isRetried: Bool = code == .notCoordinator || code == .coordinatorNotAvailable
          return response(to: request, isRetried ? .notLeaderOrFollower : code)
        }
      }
    }
  }

  private static func response(to request: KafkaWriteTxnMarkersRequest, _ code: KafkaErrorCode)
    -> KafkaWriteTxnMarkersResponse
  {
    var response: KafkaWriteTxnMarkersResponse = KafkaWriteTxnMarkersResponse()
    for marker in request.markers {
      let topics: [KafkaTopic<KafkaPartitionResult>] = marker.topics.map { topic in
        topic.map { KafkaPartitionResult($0, code) }
      }
      response.markers.append(.init { ($0.producerId, $0.topics) = (marker.producerId, topics) })
    }
    return response
  }
}
