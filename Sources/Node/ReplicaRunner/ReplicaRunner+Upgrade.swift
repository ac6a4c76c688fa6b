import ClusterProtocol
import ReplicaAccess

extension ReplicaRunner {
  /// For how long a follower that has asked the leader may tell clients that the feature level is too low.
  package static let levelLease = CommittedLogs.levelLease

  /// Returns when no member refuses what the present feature level allows: each has applied it, or its lease has ended.
  package func awaitLevelOnMembers() async {
    let (index, end) = (logs.index, ContinuousClock.now + Self.levelLease)
    for member in status.members where member.id != id {
      while .now < end, await report(of: member)?.appliedIndex ?? 0 < index {
        guard (try? await Task.sleep(for: .milliseconds(10))) != nil else { return }
      }
    }
  }
}
