package import ClusterProtocol
import CommitLog
import LogState
import Mutants
import Raft
package import Replication

/// What the members and the bucket have reported of their sweeps, and what follows from it. Whoever has not answered counts
/// as not clean.
package struct SweepSurvey: Sendable {
  package typealias Holder = (server: String, detail: String)

  /// Each member, with its report if it has answered.
  private let servers: [(member: Member, report: ServerReport?)]
  /// Nil if no member has a bucket.
  private let bucket: BucketSweep?

  package init(_ servers: [(member: Member, report: ServerReport?)], bucket: BucketSweep?) {
    (self.servers, self.bucket) = (servers, bucket)
  }

  /// Whether the bucket keeps old versions of the objects that a sweep replaces.
  package var leavesVersions: Bool { bucket?.keepsVersions == true }

  /// What the leader has to append for the open sweeps; nil if nothing.
  package func request(for erasures: Erasures) -> ErasureRequest? {
    if let clean = bucket?.clean,
      erasures.sweeps.contains(where: { $0.index <= clean.index && $0.manifest.isEmpty })
    {
      return .uploaded(clean)
    }
    guard let last = erasures.sweeps.last(where: { holders(of: $0).isEmpty }) else { return nil }
    return .finish(
      last.index, members: Set(servers.map(\.member.id)), leavesVersions: leavesVersions)
  }

  /// Where an erasure's bytes may still be. The bucket has no name.
  package func holders(of erasure: ErasureState, among erasures: Erasures) -> [Holder] {
    if let sweep = erasures.sweeps.first(where: { $0.index == erasure.sweep }) {
      return holders(of: sweep)
    }
    return (servers.map(\.member.name) + (bucket == nil ? [] : [""])).map {
      ($0, "waits for the sweep")
    }
  }

  private func holders(of sweep: SweepState) -> [Holder] {
    var found: [Holder] = []
    for (member, report) in servers where report?.sweptIndex ?? 0 < sweep.index {
      if report == nil, Mutant.sweepIgnoresSilentServer.isOn { continue }
      let own: String? = report.map(Self.obstacle(in:))
      found.append((member.name, own ?? "does not answer: start it, or remove it from the cluster"))
    }
    if let bucket, let detail = Self.obstacle(to: sweep, in: bucket) {
      found.append(("", bucket.failure.isEmpty ? detail : "\(detail); \(bucket.failure)"))
    }
    return found
  }

  private static func obstacle(in report: ServerReport) -> String {
    guard report.unswept.isEmpty else { return report.unswept }
    // A full disk can keep out the entry that begins the sweep.
    let isFull: Bool = report.alarms.contains { $0.kind == AlarmKind.diskFull }
    return isFull ? "has yet to begin, and lacks disk space" : "has yet to begin"
  }

  private static func obstacle(to sweep: SweepState, in bucket: BucketSweep) -> String? {
    guard let clean = ObjectName(sweep.manifest) else {
      return bucket.unswept.isEmpty ? "waits for the next restore point" : bucket.unswept
    }
    if Mutant.sweepIgnoresRestorePoints.isOn { return nil }
    if let oldest = bucket.oldestManifest, oldest >= clean { return nil }
    guard let kept = bucket.kept.first(where: { $0.point.manifest < clean }) else {
      return "the restore points before \(clean) stay for bucket.keep"
    }
    return
      "a take-over has kept a restore point: run `distlog-client bucket discard \(kept.point.name)`"
  }
}
