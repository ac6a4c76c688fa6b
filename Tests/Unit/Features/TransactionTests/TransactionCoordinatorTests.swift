import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogState
import Protobuf
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import TransactionCoordinator
@testable import Replication

/// The transactional id "t" on three replicas, with an open transaction that has an offset of the group "g" and lasts 10 s.
@Suite final class TransactionCoordinatorTests {
  private let cluster: Group
  private var lastID: UInt64 = 1_000_000
  private var producer: ProducerClaim?
  private var connection = ConnectionStamp()

  init() throws {
    let cluster = try Group(3, upgradeDelay: 0)
    cluster.run(milliseconds: 2_000) {
      cluster.leader.map { cluster[$0].applied.featureLevel == FeatureLevel.current } ?? false
    }
    self.cluster = cluster
    ask(.initialize(timeoutMs: 10_000))
    producer = state.transactions["t"]?.head.claim
    ask(.addGroup("g"))
    ask(.commitOffsets([KafkaOffset("default", next: 0)], group: "g", KafkaMemberClaim()))
  }

  private var state: ReplicatedState { cluster[cluster.leader ?? 1].applied }

  @discardableResult
  private func ask(_ action: TransactionRequest.Action) -> TransactionOutcome? {
    let node = cluster.leader ?? 1
    let request = TransactionRequest("t", subject: "s", as: producer, on: connection, action)
    lastID += 1
    cluster.carryOut(
      node, cluster[node].request(.coordinated(request), id: lastID, at: cluster.now))
    cluster.carryOut(node, cluster[node].endTurn(at: cluster.now))
    cluster.deliver()
    return cluster.outcomes[lastID]?.answer(as: TransactionOutcome.self)
  }

  @Test func `an election ends older connections, and does not restart a timeout`() throws {
    cluster.run(milliseconds: 6_500)
    for node in 1...3 { cluster.cutPower(node) }
    for node in 1...3 { try cluster.start(node) }
    cluster.run(milliseconds: 2_000)
    let old = ask(.end(commits: true))
    connection = ConnectionStamp(term: state.tail.lastTerm)
    let new = ask(.addGroup("g"))
    cluster.run(milliseconds: 4_000)
    let found = [old, new, ask(.end(commits: true))]
    #expect(found == [.failed(.staleConnection), .done, .failed(.fenced)])
  }

  @Test func `a reader that starts at an open transaction has not lost what was deleted before`()
    throws
  {
    let node = try #require(cluster.leader)
    func change(_ name: String, _ action: LogRequest.Action) {
      _ = cluster.request(.changeLog(LogRequest(name, action)), of: node)
    }
    for name in ["open", "cut"] { change(name, .create(LogSettings(), ifNotExists: false)) }
    cluster.propose(node, [0], to: "cut")
    ask(.addLogs(["open"]))
    let (batch, claim) = (AppendBatch { _, _ in }, try #require(producer))
    batch.isSequenced = true
    var condition = AppendBatch.Condition(
      producer: ProducerStamp(id: claim.id, epoch: claim.epoch, sequence: 0))
    condition.transaction = batch.place(ofTransactionalID: "t")
    let call = NotingCall(as: "s")
    batch.add([Record(value: [9])], log: "open", condition: condition, for: call)
    cluster.carryOut(node, cluster[node].append(batch, at: cluster.now))
    for value: UInt8 in [1, 2] { cluster.propose(node, [value], to: "cut") }
    change("cut", .truncate(before: 2))
    try #require(
      state.logs["cut"]?.start.lacksPart == true && state.logs["open"]?.firstOpenIndex != nil)

    let reader = OrderReader(cluster[node].engine, reach: .disk)
    func logs() -> OrderReader<SimulatedDisk>.Logs {
      .init(state.logs, index: state.position.index, default: 0..<0)
    }
    var position = try reader.stableEnd(logs()) { $0.id != 0 }
    ask(.end(commits: true))
    var found: [String] = []
    try reader.read(&position, through: .max, logs(), { $0.id != 0 }) {
      found.append("\($0.log.name) \($0.run.firstOffset), \($0.lost) lost")
      return $0.run.count
    }
    #expect(found == ["open 0, 0 lost", "cut 2, 0 lost"])
  }

  @Test func `a pending offset keeps its group, and counts towards the limit of cursors`() throws {
    var settings = ReplicaSettings()
    settings.subjectLimits.cursors = 1
    var writer = KafkaGroupWriter(after: state, settings, clock: .max)
    writer.deleteAbandoned(by: .weekOfOffsets)
    try? writer.delete("g", withOffsetsIn: [])
    let results = try writer.commit(
      [KafkaOffset("default", next: 0)], KafkaGroupRequest("other", subject: "s", .heartbeat))
    #expect(writer.groups["g"] != nil)
    #expect(results == [.tooMany("1 cursors (limits.cursorsPerSubject)")])
  }

  @Test func `exactly the requests that end a transaction may use the reserve`() {
    let actions: [TransactionRequest.Action] = [
      .initialize(timeoutMs: 0), .initialize(timeoutMs: 1), .addGroup("g"), .end(commits: true),
      .abort,
    ]
    for action in actions {
      for claim in [nil, producer, ProducerClaim(id: producer?.id ?? 0, epoch: 9)] {
        var writer = TransactionWriter(
          after: state, ReplicaSettings(), limits: GroupLimits(), clock: 0)
        let request = TransactionRequest("t", subject: "s", as: claim, action)
        _ = writer.handle(request)
        let hasEnded = writer.entry.transactions.contains { $0.status != .open }
        #expect(request.ends(state.transactions["t"]) == hasEnded)
      }
    }
  }

  @Test func `a commit that comes after the timeout gets its answer on full disks`() {
    for node in 1...3 { cluster.limit(node, room: -Group.fullBytes / 2) }
    cluster.losePatience()
    #expect(ask(.end(commits: true)) == .failed(.fenced))
  }

  @Test func `the sequences of an open transaction are not forgotten`() throws {
    let id = try #require(producer).id
    let stamps = [id, id + 1].map { (producer: UInt64) -> ProducerBatches in
      var stamp = ProducerBatches(ProducerSequence.Key(log: 1, producer: producer, subject: "s"))
      stamp.batches = [0, 1, 0]
      return stamp
    }
    let check = TransactionCheck(state.logs, deletionVectorBytes: 0)
    var writer = SequenceWriter(
      SequenceTable(stamps), state.histories, check, SequenceLimits(), at: 1 << 60)
    _ = writer.admit("s")
    #expect(writer.table.states.map(\.producer) == [id])
  }

  @Test func `timers pause after entries were withdrawn`() {
    var settings = ReplicaSettings()
    settings.fullDiskRetry = 60_000_000_000
    let (coordinator, host) = (
      TransactionCoordinator(GroupLimits(), settings), cluster[cluster.leader ?? 1]
    )
    coordinator.stop(on: host)
    coordinator.updateTimers(on: host)
    #expect(coordinator.due.since(host.now) == settings.fullDiskRetry)
  }

  @Test func `a timeout in the last epoch leads to a new producer id, once`() throws {
    var head = try #require(state.transactions["t"]).head
    head.epoch = 32_766
    var entry = CursorsEntry()
    entry.transactions = [head]
    var last = state
    let batch = FrameBatch(capacity: 1_024)
    batch.append(
      .cursors, entry.serialized(), behind: last.tail, term: last.tail.lastTerm, clock: 0)
    last.apply(PendingEntry(header: batch.last, body: entry.serialized()))
    var writer = TransactionWriter(
      after: last, ReplicaSettings(), limits: GroupLimits(), clock: .max)
    let expired = writer.abortNextExpired()?.claim
    let request = TransactionRequest("t", subject: "s", as: head.claim, .initialize(timeoutMs: 1))
    let found = [writer.handle(request), writer.handle(request)]
    let new = TransactionOutcome.initialized(ProducerClaim(id: last.tail.nextIndex, epoch: 0))
    #expect(expired == head.claim)
    #expect(found == [new, new])
  }
}
