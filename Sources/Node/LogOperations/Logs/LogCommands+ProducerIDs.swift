import ReplicaAccess
import LogAPI
import Replication
import Protobuf

/// Ids for Kafka's producers. They take no place in any table until they write.
extension LogCommands {
  /// The method of the `ForwardedCall`. It has no request, and the response of `InitProducer`.
  static let producerIDMethod = "NewProducerID"

  /// An id that no producer of this cluster has had, also before a restore. Needs the rights of `InitProducer`.
  package func newProducerID(by requester: Requester) async throws(OperationError) -> UInt64 {
    let rights = requester.rights(.initProducer, on: nil)
    return try await anywhere(Self.producerIDMethod, [], making: [], by: requester, rights) {
      _ throws(OperationError) in
      try await newProducerHere(by: rights)
    } decode: { response throws(OperationError) in
      try decode(response: response)
    }.producerID
  }

  func newProducerHere(by rights: CallRights) async throws(OperationError) -> InitProducerResponse {
    try rights.check()
    return try core.producer(in: await core.runner.request(.newProducerID, by: rights))
  }
}

extension LogServiceCore {
  func producer(in outcome: CommandOutcome) throws(OperationError) -> InitProducerResponse {
    if case .producer(let id, let epoch) = outcome {
      return InitProducerResponse(producerID: id, producerEpoch: epoch)
    }
    guard let failure = runner.failure(of: outcome) else {
      preconditionFailure("a request for a producer id has the outcome \(outcome)")
    }
    throw OperationError(failure)
  }
}
