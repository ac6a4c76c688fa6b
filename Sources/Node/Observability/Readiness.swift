package import ClusterProtocol
import ReplicaAccess
package import ReplicaRunner
import NIOCore
package import RPC
import Raft
import Synchronization

/// Determines whether clients should use this server, and reports it to health checks over gRPC and HTTP.
package final class Readiness: Sendable {
  private struct State {
    var runner: ReplicaRunner?
    var timer: RepeatedTask?
    var isDraining = false
    /// When a leader was last known; nil if none was since the start.
    var lastLeader: ContinuousClock.Instant?
    /// Whether this server has got all records that were committed at its start, or while its disk hung.
    var hasCaughtUp = false
    var isAskingLeader = false
  }

  /// Reports the health of these services: "" (the process), "log.v1.Log" (clients should use this server),
  /// "distlog.quorum" (records can be written), "distlog.leader" (this server leads).
  private let health = HealthService()
  private let electionTimeout: Duration
  private let maxVoters: Int
  private let state = Mutex(State())

  package init(electionTimeout: Duration, maxVoters: Int = 5) {
    self.electionTimeout = electionTimeout
    self.maxVoters = maxVoters
    update()
  }

  /// The methods to register with the RPC server.
  package var methods: [RPCMethod] { health.methods }

  /// Called when this server has opened its log. From now on, the health is reported twice a second, not only after
  /// changes, because it depends on how long there has been no leader.
  package func serve(_ runner: ReplicaRunner) {
    let timer = runner.eventLoop.scheduleRepeatedTask(
      initialDelay: .zero, delay: .milliseconds(500)
    ) { [weak self] _ in self?.update() }
    state.withLock { state in
      state.runner = runner
      state.timer = timer
    }
  }

  package func drain() {
    let timer = state.withLock { state in
      state.isDraining = true
      return state.timer.take()
    }
    timer?.cancel()
    update()
    health.set("", .notServing)
    health.endWatches()
  }

  /// The conditions under which clients should use this server. An alarm such as a full disk is none of them: reads
  /// still work, and if all servers had it, none would be left to use.
  package func checks() -> [ServerCheck] {
    let state = state.withLock { $0 }
    guard let runner = state.runner else {
      return [
        ServerCheck(
          "log", problem: "not open yet: this server is joining a cluster or repairing its log")
      ]
    }
    let status = runner.status
    let hasLeader = hasLeader(status)
    // Otherwise a rolling restart would stop the next server while this one cannot acknowledge records yet.
    let isBehind =
      (!state.hasCaughtUp || status.awaitsPacks) && hasLeader && runner.isMember && !isLeader
      && status.diskFullError == nil && !status.isHeldBack
    let obstacle: Fitness.Condition? = runner.fitness.without(.notMember, .stopping, .catchingUp)
      .with(.catchingUp, if: isBehind).obstacle(to: .takeClients)
    return [
      ServerCheck(
        "log",
        problem: status.diskFailure.map { "\($0)" } ?? obstacle.map { "this server \($0.text)" }),
      ServerCheck(
        "member",
        problem: !runner.isMember
          ? "not a member, or cut off from the leader"
          : awaitsVote(runner.id, among: status.members)
            ? "a learner: no voter can be spared until it votes" : nil),
      ServerCheck("leader", problem: hasLeader ? nil : "no server leads the cluster"),
      ServerCheck("draining", problem: state.isDraining ? "this server is stopping" : nil),
    ]
  }

  /// Whether this server is about to become one of the first three voters. If it were ready, a rolling restart or a
  /// disruption budget would let a voter go, and writes would stop.
  private func awaitsVote(_ own: NodeID, among members: [Member]) -> Bool {
    maxVoters >= 3 && members.count { !$0.isLearner } < 3
      && members.count(where: \.isOrBecomesVoter) >= 3
      && members.contains { $0.id == own && $0.isLearner && $0.isOrBecomesVoter }
  }

  /// Whether a leader is known, or was within the last two election timeouts. So a server stays ready during a normal
  /// election.
  private func hasLeader(_ status: RaftStatus) -> Bool {
    let now = ContinuousClock.now
    return state.withLock { state in
      if status.leader != nil { state.lastLeader = now }
      return state.lastLeader.map { now - $0 < electionTimeout * 2 } ?? false
    }
  }

  /// Reports the current health over gRPC.
  func update() {
    let runner = state.withLock { $0.runner }
    if let runner, runner.fitness.has(.diskHangs) || runner.fitness.has(.stale) {
      state.withLock { $0.hasCaughtUp = false }
    } else if let runner, runner.status.leader != nil {
      catchUp(runner)
    }
    let checks = checks()
    set("log.v1.Log", checks.allSatisfy(\.isPassed))
    set("distlog.quorum", runner != nil && checks.contains { $0.name == "leader" && $0.isPassed })
    set("distlog.leader", isLeader)
  }

  /// Finds out whether this server has caught up: a linearizable read succeeds only then.
  private func catchUp(_ runner: ReplicaRunner) {
    let begins = state.withLock { state in
      guard !state.hasCaughtUp, !state.isAskingLeader, !state.isDraining else { return false }
      state.isAskingLeader = true
      return true
    }
    guard begins else { return }
    Task {
      let hasCaughtUp = await runner.linearizableEnd() != nil
      state.withLock { ($0.hasCaughtUp, $0.isAskingLeader) = (hasCaughtUp, false) }
    }
  }

  /// Whether this server leads the cluster.
  package var isLeader: Bool {
    state.withLock { $0.runner }.map { $0.status.leader == $0.id } ?? false
  }

  private func set(_ service: String, _ isServing: Bool) {
    health.set(service, isServing ? .serving : .notServing)
  }
}

extension Member {
  /// False for a learner that an operator has added to stay one.
  package var isOrBecomesVoter: Bool { !isLearner || wantsVote || mayVote }
}
