package import ClusterProtocol
package import GRPCWire
import ReplicaAccess
import LogAPI
package import LogOperations
import Protobuf
package import RPC

/// The handlers of the gRPC services `log.v1.Groups` and `log.v1.Transactions`, whose access rules do not name logs.
package struct GroupService: Sendable {
  /// See `RPCMethod.refusal`.
  let refusal: @Sendable (ServerCall) -> Status?
  private let rules: SubjectRules

  package init(refusal: @escaping @Sendable (ServerCall) -> Status?, rules: SubjectRules) {
    self.refusal = refusal
    self.rules = rules
  }

  /// Runs a call that another server has forwarded for its client. Returns nil if it is for another service.
  package func run(_ call: ForwardedCall, on core: LogServiceCore) async -> Result<[UInt8], Status>?
  {
    if let method = TransactionMethod(rawValue: call.method) {
      let caller: Requester = requester(call.subject, at: nil, mayForward: false)
      return await result { () throws(OperationError) in
        try await TransactionAdministration(on: core, by: caller).run(method, call.request)
      }
    }
    if let method = QueueMethod(rawValue: call.method) {
      let caller: Requester = requester(call.subject, at: nil, mayForward: false)
      return await result { () throws(OperationError) in
        try await core.queues.run(method, call.request, by: caller)
      }
    }
    guard let method = GroupMethod(rawValue: call.method) else { return nil }
    if method != .heartbeat { await core.runner.awaitAnswered() }
    return await result { () throws(OperationError) in
      try await core.groups.run(
        method, call.request, by: requester(call.subject, at: nil, mayForward: false))
    }
  }

  /// - Parameter isValid: whether the caller's access token is still accepted.
  func requester(
    _ subject: String, at peer: String?, mayForward: Bool,
    isValid: (@Sendable (String?) -> Bool)? = nil
  ) -> Requester {
    Requester(
      subject, at: peer, mayForward: mayForward,
      permits: { [permits = rules.permits] in isValid?(nil) != false && permits(subject, $0, $1) },
      rules: rules)
  }

  func start(_ method: GroupMethod, _ loop: GRPCLoop, _ call: ServerCall) -> any ServerCallHandler {
    if method == .read { return ConsumeCall<ReadGroupRequest>(loop, call) }
    let changes = ![.heartbeat, .describe, .list, .readRedriven].contains(method)
    // Other calls end with their token. A change goes on, as it may be stored already. WhoAmI needs only the token.
    let isValid = changes ? call.authorization?.laterCheck(of: LogMethod.whoAmI.path) : nil
    let groups = loop.core.groups
    let caller = requester(
      call.subject, at: call.connection.remoteAddress, mayForward: call.mayForward, isValid: isValid
    )
    if method == .heartbeat {
      return AsyncCall(nil, ending: { await Self.heartbeat($0, groups, caller) })
    }
    return AsyncCall(
      changes ? .ofChange : nil,
      serialized: { request in
        await result { () throws(OperationError) in
          try await groups.run(method, request, by: caller)
        }
      })
  }

  func start(_ method: TransactionMethod, _ loop: GRPCLoop, _ call: ServerCall)
    -> any ServerCallHandler
  {
    let caller: Requester = requester(
      call.subject, at: call.connection.remoteAddress, mayForward: call.mayForward,
      isValid: call.authorization?.laterCheck(of: LogMethod.whoAmI.path))
    let transactions: TransactionAdministration = TransactionAdministration(
      on: loop.core, by: caller)
    // A client without the right must not use up the limit of traces.
    if let tracer = loop.core.tracer, transactions.isPermitted {
      call.beginSpan(tracer, server: loop.core.about.advertisedAddress)
    }
    return AsyncCall(
      method == .abort ? .ofChange : nil,
      serialized: { request in
        await result { () throws(OperationError) in try await transactions.run(method, request) }
      })
  }

  private static func heartbeat(_ bytes: [UInt8], _ groups: GroupOperations, _ caller: Requester)
    async -> AsyncCall.Ending
  {
    do throws(Status) {
      let request = try bytes.withUnsafeBytes(HeartbeatGroupRequest.decoded).get()
      let pending = try await result { () throws(OperationError) in
        try await groups.heartbeat(request, original: bytes, by: caller)
      }.get()
      return { call in
        call.waitsOnPurpose = request.waitMs > 0
        return pending.deliver(on: call.eventLoop) { call.finish(with: $0.mapError { Status($0) }) }
      }
    } catch {
      return AsyncCall.ending(with: .failure(error))
    }
  }
}
