import ClusterProtocol
import CommitLog
import LogState
import Raft
import TestReplicas
import Testing
import TransactionCoordinator

@testable import GroupCoordinator
@testable import Replication

/// Groups of Kafka clients without members on one server. Each has an offset in the default log.
@Suite final class IdleGroupTests {
  private let cluster: Group
  private var lastID: UInt64 = 1_000_000
  private var state: ReplicatedState { cluster[1].applied }

  init() throws { cluster = try Group.withLogs(1).0 }

  /// Returns the outcome of the last one.
  private func ask(_ commands: [Command]) -> CommandOutcome? {
    for command in commands {
      lastID += 1
      cluster.carryOut(1, cluster[1].request(command, id: lastID, at: cluster.now))
    }
    cluster.run(milliseconds: 1_000) { self.cluster.outcomes[self.lastID] != nil }
    return cluster.outcomes[lastID]
  }

  private func commit(_ name: String, by subject: String) -> KafkaGroupRequest {
    KafkaGroupRequest(name, subject: subject, .commit([KafkaOffset("default", next: 0)]))
  }

  @discardableResult
  private func commit(_ names: [String], by subject: String) -> KafkaGroupOutcome? {
    ask(names.map { .kafkaGroup(commit($0, by: subject)) })?.answer(as: KafkaGroupOutcome.self)
  }

  private func rest(days: UInt64) {
    cluster.now = cluster.now + days * 86_400_000_000_000
    cluster.carryOut(1, cluster[1].endTurn(at: cluster.now))
    cluster.run(milliseconds: 200)
  }

  private func stored(_ names: String...) -> [String] {
    names.filter { state.cursors.hasOffsets(ofGroup: $0) }
  }

  @Test func `offsets stay until the groups near their limit, and no commit is refused`() {
    commit(["rested"], by: "quiet")
    rest(days: 30)
    commit(["young"], by: "quiet")
    #expect(stored("rested", "young") == ["rested", "young"])
    commit(["first", "second"], by: "busy")
    rest(days: 1)
    commit((0..<9_000).map { "early-\($0)" }, by: "busy")
    rest(days: 1)
    #expect(stored("rested", "young", "first") == ["young", "first"])

    #expect(commit((0..<998).map { "late-\($0)" }, by: "busy") == .each([nil]))
    #expect(stored("young", "first", "second", "late-997") == ["young", "second", "late-997"])

    func transact(_ action: TransactionRequest.Action) -> TransactionOutcome? {
      let producer: ProducerClaim? = state.transactions["t"]?.head.claim
      return ask([.coordinated(TransactionRequest("t", subject: "s", as: producer, action))])?
        .answer(as: TransactionOutcome.self)
    }
    _ = [transact(.initialize(timeoutMs: 10_000)), transact(.addGroup("new"))]
    let offsets: [KafkaOffset] = [KafkaOffset("default", next: 0)]
    #expect(transact(.commitOffsets(offsets, group: "new", KafkaMemberClaim())) == .each([nil]))
    #expect(transact(.end(commits: true)) == .done)
    #expect(stored("young", "second", "new") == ["young", "new"])
    #expect(state.kafkaGroups.count == KafkaGroupTable.limit)
  }

  @Test func `a subject's own limit displaces only its groups that have rested for a week`() throws
  {
    commit(["other"], by: "other")
    commit(["own"], by: "s")
    var settings = ReplicaSettings()
    settings.subjectLimits.cursors = 1
    let end: UInt64 = try #require(state.kafkaGroups["own"]).idleSince + IdleGroups.restTime
    for clock in [end - 1, end] {
      var writer = KafkaGroupWriter(after: state, settings, clock: clock)
      let request: KafkaGroupRequest = commit("new", by: "s")
      _ = try writer.commit([KafkaOffset("default", next: 0)], request)
      _ = writer.makeRoom(writer.shortage, for: request)
      #expect(writer.evicted == (clock == end ? ["own"] : []))
    }
  }
}
