package import LogAPI
package import ReplicaAccess

/// Reports the status of the cluster's servers, and changes the membership and leadership.
package protocol ClusterOperations: Sendable {
  func status() async -> StatusResponse
  /// Brings what `status` says about the bucket up to date, as far as that is quick.
  func checkBucket() async

  // The following methods change the cluster. They return nil on success, or else the reason for the failure.
  func add(_ request: AddServerRequest, _ rights: CallRights) async -> OperationError?
  func promote(_ request: PromoteServerRequest, _ rights: CallRights) async -> OperationError?
  func remove(_ request: RemoveServerRequest, _ rights: CallRights) async -> OperationError?
  func transfer(_ request: TransferLeadershipRequest, _ rights: CallRights) async -> OperationError?
  func finishUpgrade(_ rights: CallRights) async -> OperationError?
}
