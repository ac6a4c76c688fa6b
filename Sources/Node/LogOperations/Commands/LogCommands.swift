package import ClusterProtocol
package import GRPCWire
import GroupRunner
package import LogAPI
import LogGroup
import NIOCore
import Protobuf
import RPC

/// Calls that change the log or the cluster. Only the leader can run them.
extension LogServiceCore {
  /// Runs a call if this server leads. Otherwise has the leader run it.
  func changeAnywhere(
    _ method: LogMethod, _ request: [UInt8], by rights: CallRights
  ) async -> Result<[UInt8], Status> {
    let call = ForwardedCall(method.path, request, by: rights.subject)
    let end = ContinuousClock.now + runner.longestElection
    while true {
      let result = await change(method, request, by: rights)
      guard case .failure(let refusal) = result, refusal.isFromNonLeader, .now < end,
        !Task.isCancelled
      else { return result }
      let rest = ContinuousClock.now.duration(to: end)
      await runner.wait(within: TimeAmount(rest)) { $0.leader != nil }
      // The caller may have lost its rights while it waited.
      if let refusal = rights.refusal() { return .failure(Status(.caller(refusal))) }
      guard let answer = await runner.askLeader(call) else { continue }
      // An older version runs no calls for other servers. The client has to ask it itself.
      if case .failure(let status) = answer, status.code == .unimplemented { return result }
      return answer
    }
  }

  /// Runs a call for a client of another server.
  /// - Parameter permits: whether the access rules allow a client the method for a log; nil: for any one.
  package func run(
    _ call: ForwardedCall,
    permits: @escaping @Sendable (_ subject: String, LogMethod, _ log: String?) -> Bool
  ) async -> Result<[UInt8], Status> {
    guard let method = LogMethod(rawValue: call.method) else {
      return .failure(Status(.unimplemented, "the leader's version does not know \(call.method)"))
    }
    let rights = CallRights(call.subject, method, call.request) {
      permits(call.subject, method, $0)
    }
    if let refusal = rights.refusal() { return .failure(Status(.caller(refusal))) }
    return await change(method, call.request, by: rights)
  }

  /// Runs a call on this server.
  func change(
    _ method: LogMethod, _ request: [UInt8], by rights: CallRights
  ) async -> Result<[UInt8], Status> {
    switch method {
    case .initProducer: await AsyncCall.answer(request) { await initProducer($0, by: rights) }
    case .createLog: await answer(request, rights, createLog)
    case .updateLog: await answer(request, rights, updateLog)
    case .closeLog: await answer(request, rights, closeLog)
    case .deleteLog: await answer(request, rights, deleteLog)
    case .truncateLog: await answer(request, rights, truncateLog)
    case .commitCursor: await AsyncCall.answer(request) { await commitCursor($0, by: rights) }
    case .deleteCursor: await AsyncCall.answer(request) { await deleteCursor($0, by: rights) }
    case .addServer:
      await changeServers(request) { await cluster.add($0 as AddServerRequest, rights) }
    case .promoteServer:
      await changeServers(request) { await cluster.promote($0 as PromoteServerRequest, rights) }
    case .removeServer:
      await changeServers(request) { await cluster.remove($0 as RemoveServerRequest, rights) }
    case .transferLeadership:
      await changeServers(request) {
        await cluster.transfer($0 as TransferLeadershipRequest, rights)
      }
    case .finishUpgrade:
      await AsyncCall.answer(request) {
        (_: FinishUpgradeRequest) -> Result<StatusResponse, Status> in
        if let refusal = await cluster.finishUpgrade(rights) { return .failure(refusal) }
        return await clusterStatus(GetStatusRequest())
      }
    case .produce, .consume, .consumeStream, .produceStream, .getServers, .watchServers,
      .describeLog, .listLogs, .findOffset, .getCursor, .listCursors, .getStatus, .checksum,
      .backup, .produceAll, .whoAmI, .checkAccess:
      .failure(Status(.unimplemented, "\(method.path) changes nothing"))
    }
  }

  private func answer<Request: ProtobufMessage, Response: ProtobufMessage>(
    _ request: [UInt8], _ rights: CallRights,
    _ body: (Request, CallRights) async throws(Status) -> Response
  ) async -> Result<[UInt8], Status> {
    await AsyncCall.answer(request) { (request: Request) -> Result<Response, Status> in
      do throws(Status) { return .success(try await body(request, rights)) } catch {
        return .failure(error)
      }
    }
  }

  /// Runs a change of membership or leadership. The response lists the cluster's servers after the change.
  private func changeServers<Request: ProtobufMessage>(
    _ request: [UInt8], _ body: (Request) async -> Status?
  ) async -> Result<[UInt8], Status> {
    await AsyncCall.answer(request) { (request: Request) -> Result<GetServersResponse, Status> in
      if let refusal = await body(request) { return .failure(refusal) }
      return .success(servers(includeLearners: true))
    }
  }
}

extension CallRights {
  /// The rights of a client for one request.
  /// - Parameter permits: whether the current rules allow the method for a log; nil: for any one.
  init(
    _ subject: String, _ method: LogMethod, _ request: [UInt8],
    permits: @escaping @Sendable (_ log: String?) -> Bool
  ) {
    let log = request.withUnsafeBytes(method.log)
    self.init(subject: subject) {
      permits(log)
        ? nil
        : .denied(subject: subject, action: method.action ?? "", object: log ?? LogName.default)
    }
  }
}
