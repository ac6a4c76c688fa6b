package import ClusterProtocol
package import ReplicaAccess
package import LogAPI
import Replication
import NIOCore
package import Protobuf
import Raft

/// Authorizes changes of logs, cursors, producers and the cluster, and runs them: here if this server leads, or else on the
/// leader. Any thread.
package struct LogCommands: Sendable {
  let core: LogServiceCore

  package func run<Request: LogCommand>(
    _ command: Request, by requester: Requester
  ) async throws(OperationError) -> Request.Response {
    let rights = requester.rights(Request.method, on: command.object)
    try rights.check()
    try checkImplied(command, requester)
    let request: [UInt8] = command.serialized()
    return try await anywhere(
      Request.method.path, request, making: Request.method.changes(by: request), by: requester,
      rights
    ) { _ throws(OperationError) in
      try await command.run(on: core, by: rights)
    } decode: { response throws(OperationError) in
      try decode(response: response)
    }
  }

  /// Runs a serialized request, which the caller has authorized when it arrived. The leader gets the same bytes, with any
  /// fields that this version does not know, and its response is returned unchanged.
  package func run(
    _ method: LogMethod, _ request: [UInt8], by requester: Requester
  ) async throws(OperationError) -> [UInt8] {
    if method == .updateLog { try checkImplied(decode(request) as UpdateLogRequest, requester) }
    let rights = requester.rights(method, on: request.withUnsafeBytes(method.log))
    return try await anywhere(
      method.path, request, making: method.changes(by: request), by: requester, rights
    ) { _ throws(OperationError) in
      try await runHere(method, request, by: rights)
    } decode: {
      $0
    }
  }

  /// Runs a call for a client of another server.
  /// - Parameter permits: whether the access rules allow a client the method for a log; nil: for any one.
  package func run(
    _ call: ForwardedCall,
    permits: @escaping @Sendable (_ subject: String, LogMethod, _ log: String?) -> Bool
  ) async throws(OperationError) -> [UInt8] {
    if call.method == Self.producerIDMethod {
      let requester = Requester(call.subject) { _, _ in permits(call.subject, .initProducer, nil) }
      return try await newProducerHere(by: requester.rights(.initProducer, on: nil)).serialized()
    }
    guard let method = LogMethod(rawValue: call.method) else {
      throw OperationError(.unimplemented, "the leader's version does not know \(call.method)")
    }
    let rights = Requester(call.subject) { _, log in permits(call.subject, method, log) }
      .rights(method, on: call.request.withUnsafeBytes(method.log))
    try rights.check()
    return try await runHere(method, call.request, by: rights)
  }

  private func checkImplied(_ command: some LogCommand, _ requester: Requester)
    throws(OperationError)
  {
    guard let method = command.impliedMethod else { return }
    try requester.rights(method, on: command.object).check()
  }

  /// Runs a request here or on the leader, and reports its administrative changes.
  package func anywhere<Response>(
    _ path: String, _ request: @autoclosure () -> [UInt8], making changes: [AdministrativeChange],
    by caller: Requester, _ rights: CallRights,
    here: (Requester) async throws(OperationError) -> Response,
    decode: ([UInt8]) throws(OperationError) -> Response
  ) async throws(OperationError) -> Response {
    try await core.changeReports.run(changes, by: caller) {
      (caller: Requester) async throws(OperationError) -> Response in
      try await hereOrForwarded(path, request, by: caller, rights, here: here, decode: decode)
    }
  }

  private func hereOrForwarded<Response>(
    _ path: String, _ request: () -> [UInt8], by caller: Requester,
    _ rights: CallRights, here: (Requester) async throws(OperationError) -> Response,
    decode: ([UInt8]) throws(OperationError) -> Response
  ) async throws(OperationError) -> Response {
    let end = ContinuousClock.now + core.runner.longestElection
    while true {
      let refusal: OperationError
      do { return try await here(caller) } catch { refusal = error }
      guard caller.mayForward, refusal.report.isFromNonLeader, .now < end, !Task.isCancelled
      else { throw refusal }
      let rest = ContinuousClock.now.duration(to: end)
      await core.runner.wait(within: TimeAmount(rest)) { $0.leader != nil }
      // The caller may have lost its rights while it waited.
      try rights.check()
      switch await core.runner.runOnLeader(
        ForwardedCall(path, request(), by: rights.subject))
      {
      case .success(let response)?: return try decode(response)
      // An older version runs no calls for other servers. The client has to ask it itself.
      case .failure(let report)?: throw report.kind == .unimplemented ? refusal : .reported(report)
      case nil: continue
      }
    }
  }

  private func runHere(
    _ method: LogMethod, _ request: [UInt8], by rights: CallRights
  ) async throws(OperationError) -> [UInt8] {
    func run<Request: LogCommand>(_: Request.Type) async throws(OperationError) -> [UInt8] {
      try await (decode(request) as Request).run(on: core, by: rights).serialized()
    }
    let cluster = core.cluster
    switch method {
    case .initProducer: return try await run(InitProducerRequest.self)
    case .createLog: return try await run(CreateLogRequest.self)
    case .updateLog: return try await run(UpdateLogRequest.self)
    case .closeLog: return try await run(CloseLogRequest.self)
    case .deleteLog: return try await run(DeleteLogRequest.self)
    case .truncateLog: return try await run(TruncateLogRequest.self)
    case .commitCursor: return try await run(CommitCursorRequest.self)
    case .deleteCursor: return try await run(DeleteCursorRequest.self)
    case .addServer: return try await servers(unless: cluster.add(decode(request), rights))
    case .promoteServer: return try await servers(unless: cluster.promote(decode(request), rights))
    case .removeServer: return try await servers(unless: cluster.remove(decode(request), rights))
    case .transferLeadership:
      return try await servers(unless: cluster.transfer(decode(request), rights))
    case .finishUpgrade:
      let _: FinishUpgradeRequest = try decode(request)
      return try await status(unless: cluster.finishUpgrade(rights))
    case .verifyBucket: return try await cluster.verifyBucket(decode(request)).serialized()
    case .takeOverBucket:
      let _: TakeOverBucketRequest = try decode(request)
      try rights.check()
      return try await status(unless: cluster.takeOverBucket())
    case .saveBucket:
      let _: SaveBucketRequest = try decode(request)
      try rights.check()
      return try await status(unless: cluster.saveBucket())
    case .discardRestorePoint:
      try rights.check()
      return try await status(unless: cluster.discardRestorePoint(decode(request)))
    case .produce, .consume, .consumeStream, .produceStream, .getServers, .watchServers,
      .describeLog, .listLogs, .findOffset, .getCursor, .listCursors, .getStatus, .checksum,
      .backup, .produceAll, .whoAmI, .checkAccess, .getLatest:
      throw OperationError(.unimplemented, "\(method.path) changes nothing")
    }
  }

  private func status(unless refusal: OperationError?) async throws(OperationError) -> [UInt8] {
    if let refusal { throw refusal }
    return try await core.clusterStatus(GetStatusRequest()).get().serialized()
  }

  /// The response to a change of membership or leadership: the cluster's servers after it.
  private func servers(unless refusal: OperationError?) throws(OperationError) -> [UInt8] {
    if let refusal { throw refusal }
    return core.servers(includeLearners: true).serialized()
  }

  package func decode<Response: ProtobufMessage>(response: [UInt8]) throws(OperationError)
    -> Response
  {
    if let response = try? Response(serialized: response) { return response }
    throw OperationError(.outcomeUnknown(reason: "the leader's response is malformed"))
  }

  package func decode<Request: ProtobufMessage>(_ bytes: [UInt8]) throws(OperationError) -> Request
  {
    do { return try Request(serialized: bytes) } catch {
      throw .undecodable(Request.descriptorName, error)
    }
  }
}
