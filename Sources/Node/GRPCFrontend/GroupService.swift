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
  private let cursorDenials: @Sendable (_ subject: String) -> [String]

  package init(
    refusal: @escaping @Sendable (ServerCall) -> Status?, permits: @escaping Rules,
    cursorDenials: @escaping @Sendable (_ subject: String) -> [String]
  ) {
    self.refusal = refusal
    self.permits = permits
    self.cursorDenials = cursorDenials
  }

  /// Runs a call that another server has forwarded for its client. Returns nil if it is for another service.
  package func run(_ call: ForwardedCall, on core: LogServiceCore) async -> Result<[UInt8], Status>?
  {
    guard let method = GroupMethod(rawValue: call.method) else { return nil }
    return await result { () throws(OperationError) in
      try await core.groups.run(method, call.request, by: caller(call.subject), mayForward: false)
    }
  }

  /// - Parameter isValid: whether the caller's access token is still accepted.
  private func caller(_ subject: String, isValid: (@Sendable (String?) -> Bool)? = nil)
    -> GroupCaller
  {
    GroupCaller(subject: subject) {
      isValid?(nil) != false && permits(subject, $0, $1)
    } cursorDenials: {
      cursorDenials(subject)
    }
  }

  func start(_ method: GroupMethod, _ loop: GRPCLoop, _ call: ServerCall) -> any ServerCallHandler {
    if method == .read { return ConsumeCall<ReadGroupRequest>(loop, call) }
    let changes = ![.heartbeat, .describe, .list].contains(method)
    // Other calls end with their token. A change goes on, as it may be stored already. WhoAmI needs only the token.
    let isValid = changes ? call.authorization?.laterCheck(of: LogMethod.whoAmI.path) : nil
    let (core, mayForward) = (loop.core, call.mayForward)
    let caller = caller(call.subject, isValid: isValid)
    let doubt = UnknownOutcomeStatuses(
      atDeadline: .outcomeUnknownAtDeadline, whenStopping: .outcomeUnknownWhenStopping)
    let handler = AsyncCall(
      changes ? doubt : nil,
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
