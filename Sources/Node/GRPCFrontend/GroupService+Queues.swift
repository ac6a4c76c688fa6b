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
    guard method != .work else {
      call.waitsOnPurpose = true
      return WorkHandler(caller, on: loop.operations)
    }
    return AsyncCall(
      method.isAdministrative ? .ofChange : nil,
      serialized: { [queues = loop.core.queues] request in
        await result { () throws(OperationError) in
          try await queues.run(method, request, by: caller)
        }
      })
  }
}

/// Has no `TaskLimit`: workers that wait must not keep the other calls of their subject from starting.
private final class WorkHandler: ServerCallHandler {
  private let caller: Requester
  private let loop: ServiceLoop
  private var work: WorkCall?

  init(_ caller: Requester, on loop: ServiceLoop) {
    self.caller = caller
    self.loop = loop
  }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    if let refusal = call.reserveMemory(forRequest: message) { return call.finish(refusal) }
    work = WorkCall(Array(message), by: caller, on: loop) { outcome in
      if call.isOpen { call.finish(with: outcome.mapError { Status($0) }) }
    }
  }

  func ended(_ reason: CallEnd, on call: ServerCall) { work?.cancel() }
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
