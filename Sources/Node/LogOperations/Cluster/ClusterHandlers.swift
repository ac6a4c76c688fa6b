import LogAPI
import Protobuf
import ReplicaAccess

extension MethodRouter {
  mutating func addCluster() {
    add(.getStatus, MethodCall.getStatus)
    add(.addServer, MethodCall.addServer)
    add(.promoteServer, MethodCall.promoteServer)
    add(.removeServer, MethodCall.removeServer)
    add(.transferLeadership, MethodCall.transferLeadership)
    add(.finishUpgrade, MethodCall.finishUpgrade)
  }
}

/// A change of the cluster answers with the servers, or the status, after it.
extension MethodCall {
  fileprivate func getStatus(_ request: GetStatusRequest) async throws(OperationError)
    -> StatusResponse
  { try await core.clusterStatus(request).get() }

  fileprivate func addServer(_ request: AddServerRequest) async throws(OperationError)
    -> GetServersResponse
  {
    try await servers(unless: core.cluster.add(request, rights))
  }

  fileprivate func promoteServer(_ request: PromoteServerRequest) async throws(OperationError)
    -> GetServersResponse
  { try await servers(unless: core.cluster.promote(request, rights)) }

  fileprivate func removeServer(_ request: RemoveServerRequest) async throws(OperationError)
    -> GetServersResponse
  { try await servers(unless: core.cluster.remove(request, rights)) }

  fileprivate func transferLeadership(_ request: TransferLeadershipRequest)
    async throws(OperationError) -> GetServersResponse
  { try await servers(unless: core.cluster.transfer(request, rights)) }

  fileprivate func finishUpgrade(_: FinishUpgradeRequest) async throws(OperationError)
    -> StatusResponse
  { try await status(unless: core.cluster.finishUpgrade(rights)) }

  private func status(unless refusal: OperationError?) async throws(OperationError)
    -> StatusResponse
  {
    if let refusal { throw refusal }
    return try await getStatus(GetStatusRequest())
  }

  private func servers(unless refusal: OperationError?) throws(OperationError) -> GetServersResponse
  {
    if let refusal { throw refusal }
    return core.servers(includeLearners: true)
  }
}
