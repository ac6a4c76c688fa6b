package import ClusterProtocol
package import GRPCWire
import LogAPI
package import LogOperations
import Protobuf
package import RPC

/// The handlers of the gRPC service `log.v1.Groups`.
package struct GroupService: Sendable {
  package typealias Rules =
    @Sendable (_ subject: String, _ action: String, _ object: String) -> Bool

  /// See `RPCMethod.refusal`.
  let refusal: @Sendable (ServerCall) -> Status?
  private let permits: Rules

  package init(refusal: @escaping @Sendable (ServerCall) -> Status?, permits: @escaping Rules) {
    self.refusal = refusal
    self.permits = permits
  }

  /// Runs a call that another server has forwarded for its client. Returns nil if it is for another service.
  package func run(_ call: ForwardedCall, on core: LogServiceCore) async -> Result<[UInt8], Status>?
  {
    guard let method = GroupMethod(rawValue: call.method) else { return nil }
    return await result { () throws(OperationError) in
      try await core.groups.run(method, call.request, by: caller(call.subject), mayForward: false)
    }
  }

  private func caller(_ subject: String) -> GroupCaller {
    GroupCaller(subject: subject) { permits(subject, $0, $1) }
  }

  func start(_ method: GroupMethod, _ loop: GRPCLoop, _ call: ServerCall) -> any ServerCallHandler {
    if method == .read { return ConsumeCall<ReadGroupRequest>(loop, call) }
    let (core, caller, mayForward) = (loop.core, caller(call.subject), call.mayForward)
    let doubt = UnknownOutcomeStatuses(
      atDeadline: .outcomeUnknownAtDeadline, whenStopping: .outcomeUnknownWhenStopping)
    let handler = AsyncCall(
      [.heartbeat, .describe, .list].contains(method) ? nil : doubt,
      serialized: { request in
        await result { () throws(OperationError) in
          try await core.groups.run(method, request, by: caller, mayForward: mayForward)
        }
      })
    guard method == .heartbeat else { return handler }
    handler.respond = { request, response, call in
      guard let request = try? HeartbeatGroupRequest(serialized: request),
        let answer = try? GroupAssignment(serialized: response)
      else { return nil }
      return core.assignments.wait(request, answer: answer, on: call.eventLoop) {
        call.finish(with: $0.mapError { Status($0) })
      }
    }
    return handler
  }
}
