package import GRPCWire
package import LogAPI
package import GroupRunner

/// Reports the status of the cluster's servers, and changes the membership and leadership.
package protocol ClusterOperations: Sendable {
  func status() async -> StatusResponse

  // The following methods change the cluster. They return nil on success, or else the reason for the failure.
  func add(_ request: AddServerRequest, _ rights: CallRights) async -> Status?
  func promote(_ request: PromoteServerRequest, _ rights: CallRights) async -> Status?
  func remove(_ request: RemoveServerRequest, _ rights: CallRights) async -> Status?
  func transfer(_ request: TransferLeadershipRequest, _ rights: CallRights) async -> Status?
  func finishUpgrade(_ rights: CallRights) async -> Status?
}
