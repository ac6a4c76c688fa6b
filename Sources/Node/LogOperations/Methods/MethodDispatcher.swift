package import ClusterProtocol
import CommitLog
package import LogAPI
import NIOCore
package import Protobuf
import Raft
package import ReplicaAccess
import Replication

/// Runs a method for a client of any port, or of another server. Any thread.
///
/// Each call takes the same steps, and the method's row in `LogMethod` decides them:
/// 1. The name of its object is read and checked, and then the caller's rights on that object.
/// 2. The handler runs on this server. If it needs the leader and this server does not lead, the leader gets the request's
///    bytes, with any fields that this version does not know. It begins at step 1, under its own rules.
/// 3. The server that the client has called logs an administrative change.
package struct MethodDispatcher: Sendable {
  /// The response of a handler on this server, or the bytes of the leader's.
  package enum Answer: Sendable {
    case own(any ProtobufMessage)
    case forwarded([UInt8])

    package var bytes: [UInt8] {
      switch self {
      case .own(let response): response.serialized()
      case .forwarded(let bytes): bytes
      }
    }

    package func decoded<Response: ProtobufMessage>() throws(OperationError) -> Response {
      if case .own(let response as Response) = self { return response }
      return try Response(response: bytes)
    }
  }

  let core: LogServiceCore

  @discardableResult
  package func run(_ method: LogMethod, _ request: some ProtobufMessage, by caller: Requester)
    async throws(OperationError) -> Answer
  {
    precondition(type(of: request) == method.row.request, "\(method) takes another request")
    return try await run(method, serialized: request.serialized(), by: caller)
  }

  package func run(_ method: LogMethod, serialized request: [UInt8], by caller: Requester)
    async throws(OperationError) -> Answer
  {
    guard let handle = core.router.handler(of: method) else { throw .unknown(method.path) }
    let row: LogMethod.Row = method.row
    let (name, object): (String, String?) = try Self.object(of: method, in: request)
    let details: (any DetailedRequest)? = try (row.request as? any DetailedRequest.Type)?
      .init(request: request)
    let rights: CallRights = caller.rights(method, on: object, only: details?.actions)
    try rights.check()
    if let implied = details?.impliedMethod { try caller.rights(implied, on: object).check() }
    if let field = details?.newField {
      try await core.requireLevel(FeatureLevel.version21, for: field)
    }
    let here = { (caller: Requester) async throws(OperationError) -> Answer in
      let call = MethodCall(
        core: core, caller: caller, rights: rights, name: name, request: request)
      return .own(try await handle(call))
    }
    guard row.effect.isForwarded else { return try await here(caller) }
    var changes: [AdministrativeChange] = []
    if row.effect == .administers, let shown = details == nil ? request : details?.audited {
      changes = [AdministrativeChange(method, of: name, request: shown)]
    }
    return try await anywhere(row.path, request, making: changes, by: caller, rights, here: here) {
      .forwarded($0)
    }
  }

  /// Runs a call for a client of another server. That server has verified who the client is.
  package func run(_ call: ForwardedCall, rules: SubjectRules) async throws(OperationError)
    -> [UInt8]
  {
    let caller = Requester(
      call.subject, at: nil, mayForward: false,
      permits: { rules.permits(call.subject, $0, $1) }, rules: rules)
    if let handle = core.router.handler(ofForwarded: call.method) {
      return try await handle(call.request, caller, core)
    }
    guard let method = LogMethod(path: call.method), method.row.effect.isForwarded else {
      throw .unknown(call.method)
    }
    if !method.row.traits.contains(.noBarrier) { await core.runner.awaitAnswered() }
    return try await run(method, serialized: call.request, by: caller).bytes
  }

  /// Runs a request here or on the leader, and reports its administrative changes.
  package func anywhere<Response>(
    _ path: String, _ request: [UInt8], making changes: [AdministrativeChange],
    by caller: Requester, _ rights: CallRights,
    here: (Requester) async throws(OperationError) -> Response,
    decode: ([UInt8]) throws(OperationError) -> Response
  ) async throws(OperationError) -> Response {
    try await core.changeReports.run(changes, by: caller) {
      (caller: Requester) async throws(OperationError) -> Response in
      let end = ContinuousClock.now + core.runner.longestElection
      while true {
        let refusal: OperationError
        do throws(OperationError) { return try await here(caller) } catch { refusal = error }
        guard caller.mayForward, refusal.report.isFromNonLeader, .now < end, !Task.isCancelled
        else { throw refusal }
        let rest = ContinuousClock.now.duration(to: end)
        await core.runner.wait(within: TimeAmount(rest)) { $0.leader != nil }
        // The caller may have lost its rights while it waited.
        try rights.check()
        switch await core.runner.runOnLeader(ForwardedCall(path, request, by: rights.subject)) {
        case .success(let response)?: return try decode(response)
        case .failure(let report)?: throw OperationError.reported(report)
        case nil: continue
        }
      }
    }
  }

  /// The valid name that a request has, and the object for the access rules; nil if one, whichever, is enough.
  private static func object(of method: LogMethod, in request: [UInt8]) throws(OperationError)
    -> (name: String, object: String?)
  {
    let kind: LogMethod.Object = method.row.object
    if kind == .cluster || kind == .several {
      return ("", kind == .cluster ? LogName.default : nil)
    }
    let name: String = try request.withUnsafeBytes(LogMethod.name(in:))
      .mapError { OperationError.undecodable(method.row.request.descriptorName, $0) }.get()
    switch kind {
    case .cluster, .several, .partOfCluster: return (name, LogName.default)
    case .log, .logOrPrefix: return (LogName.meant(by: name), method.log(named: name))
    case .group, .anyGroup: try RequestName.check(group: name, mayBeKafka: kind == .anyGroup)
    case .queue: try RequestName.check(queue: name)
    case .transaction: try RequestName.check(transaction: name)
    }
    return (name, name)
  }
}

extension OperationError {
  fileprivate static func unknown(_ path: String) -> OperationError {
    OperationError(.unimplemented, "this server's version does not run \(path)")
  }
}

extension ProtobufMessage {
  package init(request bytes: [UInt8]) throws(OperationError) {
    do { self = try Self(serialized: bytes) } catch {
      throw .undecodable(Self.descriptorName, error)
    }
  }

  package init(response bytes: [UInt8]) throws(OperationError) {
    guard let response = try? Self(serialized: bytes) else {
      throw OperationError(.outcomeUnknown(reason: "the leader's response is malformed"))
    }
    self = response
  }
}
