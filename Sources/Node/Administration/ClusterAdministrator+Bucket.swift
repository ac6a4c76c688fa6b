import Bucket
import ClusterProtocol
import CommitLog
import ReplicaAccess
import ReplicaRunner
package import LogAPI
package import LogOperations
import Protobuf
import Raft

extension ClusterAdministrator {
  /// The leader's view of the bucket, with what each server has evicted. Nil if no server reports a bucket.
  func bucketInfo(_ status: RaftStatus, _ reports: [NodeID: ServerReport]) -> BucketInfo? {
    var views: [NodeID: BucketInfo] = [:]
    for (id, report) in reports where !report.bucket.isEmpty {
      views[id] = try? BucketInfo(serialized: report.bucket)
    }
    let ofLeader: BucketInfo? = status.leader.flatMap { views[$0] }
    guard var info = ofLeader ?? views[runner.id] ?? views.values.first else { return nil }
    info.servers = status.members.compactMap { (member) -> BucketServer? in
      var server: BucketServer? = views[member.id]?.servers.first
      server?.serverID = member.name
      return server
    }
    info.silentServers = status.members.filter { reports[$0.id] == nil }.map(\.name)
    if info.state.isEmpty {
      let lacksSetting: Bool = ofLeader == nil && status.leader.flatMap { reports[$0] } != nil
      (info.state, info.commitIndex) = (UploadStatus.Phase.waiting.rawValue, status.commitIndex)
      info.detail =
        lacksSetting ? "the leader has no bucket.url: set it on all servers" : "no leader answers"
    }
    return info
  }

  package func verifyBucket(_ request: VerifyBucketRequest) async throws(OperationError)
    -> VerifyBucketResponse
  {
    if let refusal = leaderRefusal() { throw refusal }
    guard let bucket = runner.bucket else { throw noBucket }
    let after: ObjectName? = ObjectName(request.after)
    guard after != nil || request.after.isEmpty else {
      throw .invalid("after", "not the `next` of a response")
    }
    // A new leader may not have applied the newest manifest yet.
    guard await runner.linearizableEnd() != nil else { throw OperationError(runner.changeRefusal) }
    do { return try await bucket.verify(after: after) } catch {
      throw leaderRefusal() ?? storeFailure("\(error)")
    }
  }

  package func checkBucket() async { await runner.bucket?.check() }

  package func takeOverBucket() async -> OperationError? {
    await ask(.takeOver, refusedAs: .takeOverRefused)
  }

  package func saveBucket() async -> OperationError? {
    await ask(.save(isForced: true), refusedAs: .saveRefused)
  }

  package func discardRestorePoint(_ request: DiscardRestorePointRequest) async -> OperationError? {
    let isName: Bool =
      request.name.utf8.count < 64 && request.name.split(separator: "-").count == 3
      && request.name.allSatisfy { $0 == "-" || $0.isASCII && $0.isNumber }
    guard isName else { return .invalid("name", "not the name of a restore point, such as 1-2-30") }
    return await ask(.discard(request.name), refusedAs: .discardRefused)
  }

  private func ask(_ request: UploadRequest, refusedAs reason: ErrorReason) async -> OperationError?
  {
    if let refusal = leaderRefusal() { return refusal }
    guard let bucket = runner.bucket else { return noBucket }
    switch await bucket.request(request) {
    case .done: return nil
    case .notLeader: return OperationError(runner.changeRefusal)
    case .refused(let why): return OperationError(reason: reason, why)
    case .failed(let why): return storeFailure(why)
    }
  }

  private var noBucket: OperationError {
    OperationError(
      reason: .noBucket, "the cluster has no bucket: set bucket.url on all servers")
  }

  /// Not UNAVAILABLE: clients would take the leader for down, and look for another one until their timeout.
  private func storeFailure(_ why: String) -> OperationError {
    OperationError(reason: .bucketFailed, "a request to the bucket failed: \(why)")
  }
}
