import ClusterProtocol
import NIOCore
import ReplicaAccess
import ReplicaRunner
import Observability
import Raft
import Synchronization

/// Keeps a server that is to stop in service while the others would have no majority without it (`shutdown.hold`).
/// Kubernetes, for one, stops the next pod of a rollout although another is down.
final class StopHold: Sendable {
  /// Also tells the other servers that this one is to stop.
  private static let alarm: AlarmKind = .stopHeld
  /// A shorter hold raises no alarm.
  private static let quietTime: Duration = .seconds(2)
  /// How far a voter may lag, and count.
  private static let maxLag: Duration = .seconds(5)

  private let isLeaving: Atomic<Bool> = .init(false)

  /// Adds the decision to stop to what this server reports to the others.
  func complete(_ report: inout ServerReport) {
    let isLeaving: Bool = isLeaving.load(ordering: .sequentiallyConsistent)
    report.conditions = Fitness(bits: report.conditions).with(.stopping, if: isLeaving).bits
  }

  /// Returns when this server may stop, or after `limit`.
  func wait(
    upTo limit: Duration, _ runner: ReplicaRunner, _ alarms: OutsideAlarms, _ progress: StopProgress
  ) async {
    let began: ContinuousClock.Instant = .now
    var required: (index: UInt64, at: ContinuousClock.Instant)?
    while began.duration(to: .now) < limit {
      progress.noteHeld()
      defer { progress.noteHeld() }
      if required.map({ $0.at.duration(to: .now) > Self.maxLag }) ?? true {
        required = await Self.recentIndex(runner).map { ($0, .now) }
      }
      let index: UInt64? = required?.index
      var obstacle: String? = await Self.obstacle(runner, requiring: index)
      if obstacle == nil {
        // Of two servers that decide at the same time, at least one sees the other's decision in its second look.
        isLeaving.store(true, ordering: .sequentiallyConsistent)
        obstacle = await Self.obstacle(runner, requiring: index)
      }
      guard let obstacle else { return }
      isLeaving.store(false, ordering: .sequentiallyConsistent)
      if began.duration(to: .now) > Self.quietTime {
        let message: String =
          "this server waits to stop, because the others would have no majority: \(obstacle)"
        alarms.replace(.stop, with: [ServerAlarm(Self.alarm, message)])
      }
      // At random, so that those two do not meet again.
      try? await Task.sleep(for: .milliseconds(Int.random(in: 100...600)))
    }
  }

  /// The entry that a voter must have applied to count. It is a new one, because an idle server does not know that its disk hangs.
  /// Nil if no leader answers; then no voter counts.
  private static func recentIndex(_ runner: ReplicaRunner) async -> UInt64? {
    guard runner.fitness.allows(.campaign), runner.status.members.count > 1 else {
      return runner.status.commitIndex
    }
    guard let index = await runner.testEntry(within: .seconds(1)) else { return nil }
    guard index > 0 else { return runner.status.commitIndex }
    await runner.wait(within: .milliseconds(200)) { $0.appliedIndex >= index }
    return index
  }

  /// Why the cluster needs this server; nil if it does not.
  private static func obstacle(_ runner: ReplicaRunner, requiring index: UInt64?) async -> String? {
    let members: [Member] = runner.status.members
    let voters: [Member] = members.filter { !$0.isLearner }
    guard voters.contains(where: { $0.id == runner.id }), runner.fitness.allows(.campaign) else {
      return nil
    }
    let others: [Member] = members.filter { $0.id != runner.id && $0.isOrBecomesVoter }
    let reports: [NodeID: ServerReport] = await reports(of: others, runner)
    let (status, majority): (RaftStatus, Int) = (runner.status, voters.count / 2 + 1)
    let fitness: [NodeID: Fitness] = runner.fitness(from: reports)
    let problems: [String] = others.compactMap { member in
      let why: String? =
        fitness[member.id]?.obstacle(to: .acknowledge)?.text
        ?? problem(of: reports[member.id], term: status.term, requiring: index)
      return why.map { "\(member.name) \($0)" }
    }
    guard others.count - problems.count < majority else { return nil }
    let running: Int = 1 + voters.count { reports[$0.id] != nil }
    let allStop: Bool = reports.values.allSatisfy { report in
      Fitness(bits: report.conditions).has(.stopping) || report.alarms.contains { $0.kind == alarm }
    }
    // There is no majority to keep if the whole cluster stops, or if it has none.
    if running >= majority ? allStop : status.leader == nil { return nil }
    return problems.isEmpty ? "the cluster has only two voters" : problems.joined(separator: ", ")
  }

  /// Why a server that is not known to be unfit does not count for a majority; nil if it does.
  private static func problem(of report: ServerReport?, term: UInt64, requiring index: UInt64?)
    -> String?
  {
    guard let report else { return "does not answer" }
    guard report.state != "learner" else { return "has no vote yet" }
    guard let index else { return "cannot be tested until a leader answers" }
    let follows: Bool = ["leader", "follower"].contains(report.state) && report.term == term
    return follows && report.appliedIndex >= index ? nil : Fitness.Condition.catchingUp.text
  }

  private static func reports(of members: [Member], _ runner: ReplicaRunner) async
    -> [NodeID: ServerReport]
  {
    await withTaskGroup(of: (NodeID, ServerReport?).self) { group in
      for member in members { group.addTask { (member.id, await runner.report(of: member)) } }
      var reports: [NodeID: ServerReport] = [:]
      for await (node, report) in group { reports[node] = report }
      return reports
    }
  }
}
