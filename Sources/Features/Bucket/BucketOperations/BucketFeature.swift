import Bucket
import CommitLog
import LogAPI
package import LogOperations
import Metrics
import Raft
import ReplicaAccess
package import ReplicaRunner

/// Operators' requests about the bucket, and its metrics. A server without a bucket has it too, and refuses them.
package final class BucketFeature: ServerFeature {
  private let runner: ReplicaRunner

  package init(_ runner: ReplicaRunner) { self.runner = runner }

  package func addMethods(to router: inout MethodRouter) {
    let make = { @Sendable [runner] (call: MethodCall) -> BucketRequests in
      BucketRequests(runner: runner, core: call.core)
    }
    router.add(.verifyBucket, BucketRequests.verify, of: make)
    router.add(.takeOverBucket, BucketRequests.takeOver, of: make)
    router.add(.saveBucket, BucketRequests.save, of: make)
    router.add(.discardRestorePoint, BucketRequests.discard, of: make)
    router.add(forwarded: BucketRunner.saveMethod) {
      [runner] _, _, _ async throws(OperationError) in
      try await runner.saveForOtherServer()
    }
    router.add(forwarded: BucketRunner.suspectMethod) { [runner] name, _, _ in
      runner.bucketRunner?.suspect(String(decoding: name, as: UTF8.self))
      return []
    }
  }

  package func metrics(of core: LogServiceCore) async -> String {
    var text = MetricsText()
    await runner.bucketRunner?.writeMetrics(to: &text)
    return text.text
  }
}

/// The handlers of the bucket's methods. A change answers with the cluster's status after it.
private struct BucketRequests {
  let runner: ReplicaRunner
  let core: LogServiceCore

  func verify(_ request: VerifyBucketRequest) async throws(OperationError) -> VerifyBucketResponse {
    let bucket: BucketRunner = try bucketOfLeader()
    let after: ObjectName? = ObjectName(request.after)
    guard after != nil || request.after.isEmpty else {
      throw .invalid("after", "not the `next` of a response")
    }
    // A new leader may not have applied the newest manifest yet.
    guard await runner.linearizableEnd() != nil else { throw OperationError(runner.changeRefusal) }
    do { return try await bucket.verify(after: after) } catch {
      throw runner.status.role == .leader
        ? storeFailure("\(error)") : OperationError(runner.changeRefusal)
    }
  }

  func takeOver(_: TakeOverBucketRequest) async throws(OperationError) -> StatusResponse {
    try await ask(.takeOver, refusedAs: .takeOverRefused)
  }

  func save(_: SaveBucketRequest) async throws(OperationError) -> StatusResponse {
    try await ask(.save(isForced: true), refusedAs: .saveRefused)
  }

  func discard(_ request: DiscardRestorePointRequest) async throws(OperationError) -> StatusResponse
  {
    let isName: Bool =
      request.name.utf8.count < 64 && request.name.split(separator: "-").count == 3
      && request.name.allSatisfy { $0 == "-" || $0.isASCII && $0.isNumber }
    guard isName else { throw .invalid("name", "not the name of a restore point, such as 1-2-30") }
    return try await ask(.discard(request.name), refusedAs: .discardRefused)
  }

  private func ask(_ request: UploadRequest, refusedAs reason: ErrorReason)
    async throws(OperationError) -> StatusResponse
  {
    switch try await bucketOfLeader().request(request) {
    case .done: return try await core.clusterStatus(GetStatusRequest()).get()
    case .notLeader: throw OperationError(runner.changeRefusal)
    case .refused(let why): throw OperationError(reason: reason, why)
    case .failed(let why): throw storeFailure(why)
    }
  }

  private func bucketOfLeader() throws(OperationError) -> BucketRunner {
    guard runner.status.role == .leader else { throw OperationError(runner.changeRefusal) }
    guard let bucket = runner.bucketRunner else {
      throw OperationError(
        reason: .noBucket, "the cluster has no bucket: set bucket.url on all servers")
    }
    return bucket
  }

  /// Not UNAVAILABLE: clients would take the leader for down, and look for another one until their timeout.
  private func storeFailure(_ why: String) -> OperationError {
    OperationError(reason: .bucketFailed, "a request to the bucket failed: \(why)")
  }
}
