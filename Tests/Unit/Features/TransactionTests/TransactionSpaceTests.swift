import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogState
import Raft
import Replication
import TestReplicas
import Testing

@testable import TransactionCoordinator

/// Rule 56 on three disks that take no commands any more. Transactions last ten minutes.
@Suite struct TransactionSpaceTests {
  private let cluster: Group
  private var state: ReplicatedState { cluster[cluster.leader ?? 1].applied }

  init() throws {
    cluster = try Group.withLogs(3).0
    cluster.runsRetention = true
  }

  @discardableResult
  private func ask(_ id: String, _ action: TransactionRequest.Action, epoch: UInt32? = nil)
    -> CommandOutcome?
  {
    let claim: ProducerClaim? = state.transactions[id].map {
      ProducerClaim(id: $0.head.claim.id, epoch: epoch ?? $0.head.claim.epoch)
    }
    let connection: ConnectionStamp = ConnectionStamp(term: state.tail.lastTerm)
    return cluster.awaitOutcome(
      of: .coordinated(TransactionRequest(id, subject: "s", as: claim, on: connection, action)))
  }

  private func end(_ id: String, commits: Bool, epoch: UInt32? = nil) -> TransactionOutcome? {
    ask(id, .end(commits: commits), epoch: epoch)?.answer(as: TransactionOutcome.self)
  }

  /// Opens a transaction with one record.
  private func begin(_ id: String, in log: String) throws {
    ask(id, .initialize(timeoutMs: 600_000))
    ask(id, .addLogs([log]))
    let claim: ProducerClaim = try #require(state.transactions[id]).head.claim
    let batch: AppendBatch = AppendBatch { _, _ in }
    batch.isSequenced = true
    var condition = AppendBatch.Condition(
      producer: ProducerStamp(id: claim.id, epoch: claim.epoch, sequence: 0))
    condition.transaction = batch.place(ofTransactionalID: id)
    batch.add([Record(value: [9])], log: log, condition: condition, for: NotingCall(as: "s"))
    let leader: Int = try #require(cluster.leader)
    cluster.carryOut(leader, cluster[leader].append(batch, at: cluster.now))
    cluster.run(milliseconds: 10)
  }

  private func fillDisks() {
    cluster.limitAll(room: -Group.fullBytes / 2)
    cluster.losePatience()
  }

  @Test func `the end of a transaction can be repeated, and a wrong one is fenced`() throws {
    for id in ["one", "other"] { try begin(id, in: "kept") }
    fillDisks()
    #expect(ask("one", .addGroup("g")) == .refused(.diskFull))
    #expect(end("one", commits: true, epoch: 9) == .failed(.fenced))
    for _ in 0..<2 {
      #expect([end("one", commits: true), end("other", commits: false)] == [.done, .done])
    }
    #expect(end("other", commits: true) != .done)
    for commits in [true, false] { #expect(end("one", commits: commits, epoch: 9) != .done) }
    let log: NamedLog = try #require(state.logs["kept"])
    #expect(log.stableEnd == 2 && log.offsets.filter { !log.removed.contains($0) } == [0])
  }

  @Test func `records that a transaction has held back get no grace on full disks`() throws {
    var limits: LogSettings = LogSettings(retentionMs: 3_600_000)
    limits.retentionRecords = 1
    cluster.changeLog("gone", .update(limits))
    cluster.append(to: ["gone"])
    try begin("holder", in: "gone")
    for _ in 0..<2 { cluster.append(to: ["gone"]) }
    cluster.run(milliseconds: 2_500)
    try #require(state.logs["gone"]?.graceRecords == 3)
    fillDisks()
    #expect(end("holder", commits: true) == .done)
    cluster.run(milliseconds: 2_500)
    #expect(state.logs["gone"]?.offsets == 3..<4)
  }
}
