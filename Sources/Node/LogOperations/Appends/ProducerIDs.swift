import LogAPI
import Protobuf
import ReplicaAccess
import Replication

/// The method of the `ForwardedCall` for a Kafka producer's id. It has no request, and the response of `InitProducer`.
private let producerIDMethod: String = "NewProducerID"

extension MethodRouter {
  mutating func addProducers() {
    add(.initProducer, MethodCall.initProducer)
    add(forwarded: producerIDMethod) { _, caller, core async throws(OperationError) in
      try await core.newProducer(by: caller).serialized()
    }
  }
}

extension MethodCall {
  /// Registers a producer and returns its id. For a known name, also raises the epoch, so that older producers with
  /// this name are refused.
  fileprivate func initProducer(_ request: InitProducerRequest) async throws(OperationError)
    -> InitProducerResponse
  {
    let bytes = request.name.utf8.count
    guard bytes <= 128 else { throw .invalid("name", "\(bytes) bytes, the limit is 128") }
    return try await core.producer(
      after: .initProducer(subject: rights.subject, name: request.name), by: rights)
  }
}

extension LogServiceCore {
  /// An id for a Kafka producer that no producer of this cluster has had, also before a restore. It takes no place in any
  /// table until it writes. Needs the rights of `InitProducer`.
  package func newProducerID(by caller: Requester) async throws(OperationError) -> UInt64 {
    try await newProducer(by: caller).producerID
  }

  fileprivate func newProducer(by caller: Requester) async throws(OperationError)
    -> InitProducerResponse
  {
    let rights: CallRights = caller.rights(.initProducer, on: nil)
    try rights.check()
    return try await dispatcher.anywhere(
      producerIDMethod, [], making: [], by: caller, rights,
      here: { _ throws(OperationError) in try await producer(after: .newProducerID, by: rights) },
      decode: InitProducerResponse.init(response:))
  }

  fileprivate func producer(after command: Command, by rights: CallRights)
    async throws(OperationError) -> InitProducerResponse
  {
    let outcome: CommandOutcome = await runner.request(command, by: rights)
    if case .producer(let id, let epoch) = outcome {
      return InitProducerResponse(producerID: id, producerEpoch: epoch)
    }
    guard let failure = runner.failure(of: outcome) else {
      preconditionFailure("a request for a producer id has the outcome \(outcome)")
    }
    throw OperationError(failure)
  }
}
