import ClusterProtocol
import CommitLog
import GRPCWire
import Maintenance
import Replication
import LogState
import NIOCore
import Protobuf

/// Has the leader repeat the deletions that `accept-loss` gave up, although their records were gone already.
extension ReplicaRunner {
  /// The method of a `ForwardedCall` that a server makes for itself. Its request is a `raft.v1.LogChanges`.
  static let repeatDeletionsMethod = "RepeatDeletions"
  private static let maxDeletionsPerCall = 1_000

  /// Asks until this server has applied all of them, or stops.
  func repeatSavedDeletions() {
    guard !isStopping else { return }
    maintenanceThread.run { [file = MissedDeletionsFile(replica.engine), self] in
      guard file.exists else { return }
      do throws(CommitLogError) {
        let saved: [LogChange] = try file.read()
        eventLoop.execute { self.requestDeletions(saved) }
      } catch {
        eventLoop.execute { self.step { _ in [.maintained(.retentionFailed(error))] } }
      }
    }
  }

  private func requestDeletions(_ saved: [LogChange]) {
    guard !isStopping else { return }
    let open = saved.filter { replica.applied.lacks($0) }
    guard !open.isEmpty else {
      // If the file stays, the next start finds nothing to do, and tries again.
      return maintenanceThread.run { [file = MissedDeletionsFile(replica.engine)] in
        try? file.remove()
      }
    }
    let request = LogChanges(Array(open.prefix(Self.maxDeletionsPerCall))).serialized()
    Task { [self] in
      if isLeader {
        _ = repeatDeletions(request)
      } else {
        _ = await askLeader(ForwardedCall(Self.repeatDeletionsMethod, request, by: ""))
      }
      eventLoop.scheduleTask(in: .milliseconds(200)) { [self] in requestDeletions(open) }
    }
  }

  /// Handles such a request. The caller learns the outcome from its log. Any thread.
  func repeatDeletions(_ request: [UInt8]) -> Result<ForwardedResponse, Status> {
    guard let deletions = try? LogChanges(serialized: request),
      deletions.changes.allSatisfy(\.hasValidRemoval)
    else {
      return .failure(Status(.invalidArgument, "the deletions cannot be parsed"))
    }
    eventLoop.execute { [self] in step { replica.repeatDeletions(deletions.changes, at: $0) } }
    return .success(ForwardedResponse([]))
  }
}
