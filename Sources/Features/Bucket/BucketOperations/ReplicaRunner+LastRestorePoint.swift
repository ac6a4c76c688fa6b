import Bucket
import ClusterProtocol
import GRPCWire
import LogOperations
import ReplicaAccess
import ReplicaRunner
import Replication
import LogState
import NIOCore

/// A restore point needs a majority, and no server knows whether the others are about to stop. So each asks for one.
extension ReplicaRunner {
  var bucketRunner: BucketRunner? { bucket as? BucketRunner }

  /// Has the leader make a restore point, unless the latest has all changes. Then ends all work for the bucket.
  /// - Returns: why there is no such point; nil if there is.
  package func leaveBucket(within limit: Duration) async -> String? {
    guard let bucket = bucketRunner else { return nil }
    let saving: Task<String?, Never> = Task { await save(bucket) }
    let timer: Task<Void, any Error> = Task {
      try await Task.sleep(for: limit)
      saving.cancel()
      await bucket.cancel()
    }
    let failure: String? = await saving.value
    timer.cancel()
    _ = await timer.result
    await bucket.cancel()
    return failure
  }

  /// What the bucket lacks of this server's entries, as the fields of a log line; nil if nothing. Call after the last write.
  /// - Parameter saved: an entry that a restore point has, which this server may not have learned of yet.
  package func unsavedChanges(after saved: UInt64) async -> [String: String]? {
    guard bucket != nil, let state = try? await eventLoop.submit({ self.replica.applied }).get(),
      state.lacksRestorePoint, state.lastChange > saved
    else { return nil }
    return [
      "restore_point_index": "\(state.bucket.restoreIndex)",
      "last_change_index": "\(state.lastChange)",
    ]
  }

  /// Returns why there is no restore point.
  private func save(_ bucket: BucketRunner) async -> String? {
    let late: String = "the upload has not ended in time"
    while !Task.isCancelled {
      // Without a majority, waiting for a leader would only delay the stop.
      let voters: [GroupMember] = members().filter { !$0.isLearner }
      guard 2 * voters.count(where: \.isReachable) > voters.count else {
        return "too few servers are running"
      }
      // The leader may have handed over a moment ago.
      await wait(within: .milliseconds(500)) {
        $0.leader != nil
      }
      guard let leader = status.leader else { return "the cluster has no leader" }
      if leader == id {
        await awaitAnswered()
        let answer: UploadAnswer = await bucket.request(.save(isForced: false))
        if answer != .notLeader { return answer.failure }
      } else {
        switch await askLeader(ForwardedCall(BucketRunner.saveMethod, [], by: "")) {
        case .success(let why)?: return why.isEmpty ? nil : String(decoding: why, as: UTF8.self)
        case .failure(let status)? where status.code != .unavailable:
          return Task.isCancelled ? late : status.message
        case .failure?, nil: break
        }
      }
      try? await Task.sleep(for: .milliseconds(20))
    }
    return late
  }

  /// The leader's part. The response says why there is no restore point, and is empty if there is one.
  func saveForOtherServer() async throws(OperationError) -> [UInt8] {
    await awaitAnswered()
    let answer: UploadAnswer =
      await bucketRunner?.request(.save(isForced: false))
      ?? .refused("the leader has no bucket.url")
    guard answer != .notLeader else { throw .notReady }
    return Array((answer.failure ?? "").utf8)
  }
}

extension UploadAnswer {
  fileprivate var failure: String? {
    switch self {
    case .done: nil
    case .notLeader: "the leader has changed"
    case .refused(let why), .failed(let why): why
    }
  }
}
