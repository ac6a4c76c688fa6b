import KafkaWire
import LogAPI
import LogOperations
import RPC

/// Serves Produce and InitProducerId on one event loop.
final class ProduceHandlers {
  private let window: ProduceWindow

  init(_ loop: KafkaLoop) { window = ProduceWindow(maxBytes: loop.configuration.memory.limit / 32) }

  func add(to routes: inout KafkaRoutes) {
    routes.add(produce)
    routes.add(initProducerId)
  }

  private func produce(_ request: KafkaProduceRequest, _ call: KafkaCall<KafkaProduceResponse>) {
    let count = request.topics.reduce(0) { $0 + max(1, $1.partitions.count) }
    guard call.admit(partitionCounts: request.topics.map(\.partitions.count)) else { return }
    guard call.reserve(count * ProduceLimits.bytesOfPartition) else {
      return call.closeConnection("the server has no memory for a Produce request")
    }
    ProduceRun(request, call, window).start()
  }

  /// Without a transactional id, clients ask any server, so this request is forwarded.
  /// If its outcome is unknown, only an id is lost.
  private func initProducerId(
    _ request: KafkaInitProducerIdRequest, _ call: KafkaCall<KafkaInitProducerIdResponse>
  ) {
    if let id = request.transactionalId, !id.isEmpty {
      return TransactionHandlers.initialize(id, request, call)
    }
    guard call.authorize(.initProducer, on: nil) else {
      return call.respond(.init { $0.errorCode = .clusterAuthorizationFailed })
    }
    call.respond(after: {
      [core = call.loop.core, requester = call.forwardingRequester] in
      do throws(OperationError) {
        let id: UInt64 = try await core.newProducerID(by: requester)
        return .init { ($0.producerId, $0.producerEpoch) = (Int64(clamping: id), 0) }
      } catch {
        core.limitReports.note(error, of: requester)
        // Other codes make the Java client look for the coordinator of a transaction.
        return .init { $0.errorCode = .coordinatorLoadInProgress }
      }
    })
  }
}
