import ErasureCoordinator
import Raft
import CommitLog
import ClusterProtocol
import ReplicaAccess
import ReplicaRunner
import Replication

/// The questions to all members that erasures need.
struct MemberSurvey: Sendable {
  private static let longestConfirmation: Duration = .seconds(5)
  private static let pause: Duration = .milliseconds(50)

  let runner: ReplicaRunner

  /// Whether this server has seen that the bucket keeps old versions of deleted objects.
  var bucketKeepsVersions: Bool { runner.bucket?.keepsVersions == true }

  /// The members whose readers do not see this entry within a few seconds, or might not after a restart, by name.
  func servers(behind index: UInt64) async -> [String] {
    await ask { await confirms($0, index) }.filter { !$0.answer }.map(\.member.name).sorted()
  }

  /// Asks all members how far they have swept. For the leader.
  func sweepSurvey() async -> SweepSurvey {
    let servers: [(member: Member, report: ServerReport?)] = await ask { member -> ServerReport? in
      let report: ServerReport? =
        member.id == runner.id ? await runner.reportWithBucket() : await runner.report(of: member)
      return report.flatMap { isOfMember($0, member) ? $0 : nil }
    }.map { (member: $0.member, report: $0.answer) }
    var bucket: BucketSweep? = await runner.bucket?.sweep()
    if bucket == nil, servers.contains(where: { $0.report?.bucket.isEmpty == false }) {
      bucket = BucketSweep()
      bucket?.failure = "the leader has no bucket.url"
    }
    return SweepSurvey(servers, bucket: bucket)
  }

  /// Another server may run at a member's address.
  private func isOfMember(_ report: ServerReport, _ member: Member) -> Bool {
    report.name == member.name && report.clusterID == "\(runner.identity.clusterID)"
  }

  private func confirms(_ member: Member, _ index: UInt64) async -> Bool {
    var request: ReportRequest = ReportRequest()
    request.awaitedIndex = index
    let end: ContinuousClock.Instant = .now + Self.longestConfirmation
    repeat {
      let report: ServerReport? =
        member.id == runner.id
        ? await runner.report(awaiting: index)
        : await runner.report(of: member, request, timeout: .seconds(2))
      if let report, isOfMember(report, member), report.appliedIndex >= index { return true }
      if report == nil, !runner.status.reachable.contains(member.id) { return false }
    } while (try? await Task.sleep(for: Self.pause)) != nil && .now < end
    return false
  }

  /// Asks all members at once. The answers are in the order of their names.
  private func ask<Answer: Sendable>(_ question: @escaping @Sendable (Member) async -> Answer) async
    -> [(member: Member, answer: Answer)]
  {
    await withTaskGroup(of: (member: Member, answer: Answer).self) { group in
      for member in runner.status.members { group.addTask { (member, await question(member)) } }
      var all: [(member: Member, answer: Answer)] = []
      for await one in group { all.append(one) }
      return all.sorted { $0.member.name < $1.member.name }
    }
  }
}
