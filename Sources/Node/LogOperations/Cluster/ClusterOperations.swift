package import Coordinators
package import LogAPI
package import ReplicaAccess

/// Reports the status of the cluster's servers, and changes the membership and leadership.
package protocol ClusterOperations: Sendable {
  func status() async -> StatusResponse
  /// Brings what `status` says about the bucket up to date, as far as that is quick.
  func checkBucket() async
  func verifyBucket(_ request: VerifyBucketRequest) async throws(OperationError)
    -> VerifyBucketResponse

  /// The members whose readers do not see this entry within a few seconds, or might not after a restart, by name.
  func servers(behind index: UInt64) async -> [String]
  /// Asks all members how far they have swept. For the leader.
  func sweepSurvey() async -> SweepSurvey
  /// Whether this server has seen that the bucket keeps old versions of deleted objects.
  var bucketKeepsVersions: Bool { get }

  // The following methods change the cluster. They return nil on success, or else the reason for the failure.
  func add(_ request: AddServerRequest, _ rights: CallRights) async -> OperationError?
  func promote(_ request: PromoteServerRequest, _ rights: CallRights) async -> OperationError?
  func remove(_ request: RemoveServerRequest, _ rights: CallRights) async -> OperationError?
  func transfer(_ request: TransferLeadershipRequest, _ rights: CallRights) async -> OperationError?
  func finishUpgrade(_ rights: CallRights) async -> OperationError?
  func takeOverBucket() async -> OperationError?
  func saveBucket() async -> OperationError?
  func discardRestorePoint(_ request: DiscardRestorePointRequest) async -> OperationError?
}
