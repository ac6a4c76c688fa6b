import ClusterProtocol
import CommitLog
import LogState
import Raft
import TestReplicas
import Testing

@testable import GroupCoordinator
@testable import Maintenance
@testable import Replication

/// What members of groups protect in the log "t" without reading it.
@Suite struct MemberHoldTests {
  private let cluster: Group

  init() throws {
    let cluster = try Group(1, upgradeDelay: 0)
    cluster.run(milliseconds: 2_000) { cluster[1].applied.featureLevel == FeatureLevel.current }
    self.cluster = cluster
  }

  private var state: ReplicatedState { cluster[1].applied }

  private func ask(_ action: KafkaGroupRequest.Action, as id: String = "") {
    let claim = KafkaMemberClaim(id, generation: state.kafkaGroups["g"]?.generation ?? -1)
    _ = cluster.request(.kafkaGroup(.init("g", subject: "s", as: claim, action)), of: 1)
  }

  private func join(_ topics: [String], as id: String = "") {
    var member = KafkaMemberState()
    (member.id, member.protocols) = ("a", [KafkaMemberProtocol()])
    (member.sessionMs, member.rebalanceMs) = (3_600_000, 3_600_000)
    var join = KafkaJoin(member, protocolType: "consumer")
    join.topics = topics
    ask(.join(join), as: id)
    ask(.sync([:]), as: "a")
  }

  /// Partition 1 gets five records, of which retention keeps one.
  private func createTopic() {
    var settings = LogSettings()
    (settings.partitions, settings.retentionRecords, settings.retainForCursors) = (2, 1, 1)
    _ = cluster.changeLog("t", .create(settings, ifNotExists: false))
    for _ in 0..<5 { cluster.propose(1, [1], to: "t@1") }
  }

  private func kept(in log: String = "t@1") throws -> Range<UInt64>? {
    try cluster.applyRetention(1)
    return state.logs[log]?.offsets
  }

  private func createIdleLog() {
    var settings = LogSettings()
    settings.idleMs = 4_000
    _ = cluster.changeLog("t", .create(settings, ifNotExists: false))
    cluster.propose(1, [1], to: "t")
  }

  private func exists(afterSeconds count: Int) throws -> Bool {
    for _ in 0..<count {
      cluster.run(milliseconds: 1_000)
      try cluster.applyRetention(1)
    }
    return state.logs["t"] != nil
  }

  @Test func `a subscription holds a topic that comes later, until its offsets are deleted`() throws
  {
    join(["t", "never"])
    createTopic()
    join([], as: "a")
    #expect(state.kafkaGroups["g"]?.subscriptions.all.map(\.topic) == ["t"])
    #expect(try ReplicatedState(serialized: state.serialized()).kafkaGroups == state.kafkaGroups)
    ask(.commit([KafkaOffset("t", next: 0)]), as: "a")
    ask(.deleteOffsets(["t@1"]))
    #expect(try kept() == 0..<5)
    ask(.deleteOffsets(["t"]))
    #expect(try kept() == 4..<5)
  }

  @Test func `a subscription holds the default log`() throws {
    var settings = LogSettings()
    (settings.retentionRecords, settings.retainForCursors) = (1, 1)
    cluster.configure(1, settings)
    join(["default"])
    for _ in 0..<5 { cluster.propose(1, [1]) }
    try cluster.applyRetention(1)
    #expect(state.start.offset == 0)
    ask(.commit([KafkaOffset("default", next: 3)]), as: "a")
    try cluster.applyRetention(1)
    #expect(state.start.offset == 3)
  }

  @Test func `a member that joins during a retention run keeps its records`() throws {
    createTopic()
    let finding = try cluster[1].disk.maintenance.applyRetention(
      cluster[1].retentionRun(at: cluster.now))
    join(["t"])
    cluster.carryOut(1, cluster[1].finish(.retention(.success(finding)), at: cluster.now))
    #expect(cluster[1].latest.logs["t@1"]?.offsets == 0..<5)
  }

  @Test func `a member from before the upgrade subscribes with its next commit`() throws {
    createTopic()
    join([])
    ask(.commit([KafkaOffset("t", next: 0)]), as: "a")
    #expect(try kept() == 0..<5)
  }

  @Test func `a group that holds records without an offset stays as long as offsets do`() throws {
    createTopic()
    join(["t"])
    ask(.leave([KafkaMemberClaim("a")]))
    let end = try #require(state.kafkaGroups["g"]).idleSince + IdleGroups.restTime
    for clock in [end - 1, end] {
      var writer = KafkaGroupWriter(after: state, ReplicaSettings(), clock: clock)
      writer.deleteAbandoned(by: .weekOfOffsets)
      #expect(writer.groups.hasSubscriptions == (clock < end))
    }
  }

  @Test(arguments: [true, false])
  func `a Kafka member keeps an idle log, whose time begins when the member goes`(leaves: Bool)
    throws
  {
    createIdleLog()
    join(["t"])
    #expect(try exists(afterSeconds: 12))
    if leaves { ask(.leave([KafkaMemberClaim("a")])) } else { join([], as: "a") }
    #expect(try exists(afterSeconds: 3))
    #expect(try !exists(afterSeconds: 5))
  }

  @Test(arguments: ["t", "t*"])
  func `a native member keeps an idle log, by a prefix until it has passed the records`(
    source: String
  ) throws {
    createIdleLog()
    var definition = GroupDefinition(logs: [source])
    (definition.slots, definition.settings.sessionMs) = (1, 300_000)
    _ = cluster.request(.group(.init("n", subject: "s", .join(GroupJoin(definition)))), of: 1)
    #expect(try exists(afterSeconds: 12))
    let slot = try #require(state.groups["n"]?.slots[0])
    let end = source == "t" ? 1 : GroupPosition.of(index: state.position.index)
    let step = SlotStep(slot: 0, epoch: slot.epoch, from: slot.position, to: end)
    let commit = GroupCommit(member: slot.owner, steps: [step])
    _ = cluster.request(.group(.init("n", subject: "s", .commit(commit))), of: 1)
    #expect(try exists(afterSeconds: 8) == (source == "t"))
  }
}
