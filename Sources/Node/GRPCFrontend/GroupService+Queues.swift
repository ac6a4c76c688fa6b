import GRPCWire
import LogAPI
import LogOperations
import Protobuf
import RPC

/// The handlers of the gRPC service `log.v1.Queues`. The port checks that a caller has an action at all, and the operations
/// check it for the queue.
extension GroupService {
  func start(_ method: QueueMethod, _ loop: GRPCLoop, _ call: ServerCall) -> any ServerCallHandler {
    let caller: Requester = requester(
      call.subject, at: call.connection.remoteAddress, mayForward: call.mayForward,
      isValid: call.authorization?.laterCheck(of: LogMethod.whoAmI.path))
    let handler = AsyncCall(
      method.isAdministrative ? .ofChange : nil,
      serialized: { [queues = loop.core.queues] request in
        await result { () throws(OperationError) in
          try await queues.run(method, request, by: caller)
        }
      })
    guard method == .work else { return handler }
    // Workers that wait must not keep the other calls of their subject from starting.
    (call.waitsOnPurpose, handler.isLimited) = (true, false)
    handler.lightExecutor = loop.operations.executor
    return handler
  }
}

extension QueueMethod {
  /// Nil for the limit of the port.
  var maxRequestBytes: Int? {
    switch self {
    case .work: nil
    // The longest ids of 10,000 jobs.
    case .redrive, .change: 3 << 20
    default: 64 << 10
    }
  }
}
