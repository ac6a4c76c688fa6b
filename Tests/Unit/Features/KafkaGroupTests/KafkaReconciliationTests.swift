import ClusterProtocol
import CommitLog
import KafkaWire
import LogState
import MixedConsumers
import Protobuf
import Raft
import TestReplicas
import Testing

@testable import GroupCoordinator
@testable import Replication

/// The group "g" with the protocol of KIP-848, on three replicas. The topic "t" has the logs 1 to 4.
/// Sessions last 9 s, and a member has 2 s to release a partition.
@Suite final class KafkaReconciliationTests {
  let cluster: Group
  private var lastID: UInt64 = 1_000_000
  /// What each member has learned.
  var epochs: [String: Int32] = [:]
  var shares: [String: [UInt64]] = [:]

  init() throws {
    let cluster = try Group(3, upgradeDelay: 0)
    cluster.run(milliseconds: 2_000) {
      cluster.leader.map { cluster[$0].applied.featureLevel == FeatureLevel.current } ?? false
    }
    self.cluster = cluster
    create("t", partitions: 4)
  }

  var state: ReplicatedState { cluster[cluster.leader ?? 1].applied }
  var group: KafkaGroup? { state.kafkaGroups["g"] }

  func create(_ topic: String, partitions: UInt32) {
    var settings = LogSettings()
    settings.partitions = partitions
    cluster.changeLog(topic, .create(settings, ifNotExists: false))
  }

  @discardableResult
  func send(_ request: KafkaGroupRequest) -> KafkaGroupOutcome? {
    let node: Int = cluster.leader ?? 1
    lastID += 1
    cluster.carryOut(node, cluster[node].request(.kafkaGroup(request), id: lastID, at: cluster.now))
    cluster.carryOut(node, cluster[node].endTurn(at: cluster.now))
    cluster.deliver()
    return cluster.outcomes[lastID]?.answer(as: KafkaGroupOutcome.self)
  }

  /// Joins unless the member has an epoch. Returns the refusal, if any.
  @discardableResult
  func beat(
    _ id: String, owning owned: [UInt64]? = nil, epoch: Int32? = nil, instance: String? = nil,
    topics: [String] = ["t"],
    subject: String = "s", connection: UInt64 = 1,
    with edit: (inout KafkaHeartbeat) -> Void = { _ in }
  ) -> KafkaGroupRefusal? {
    let claim = KafkaMemberClaim(id, instance: instance, generation: epoch ?? epochs[id] ?? 0)
    var beat = KafkaHeartbeat()
    (beat.owned, beat.newMember.sessionMs) = (owned, 9_000)
    beat.connection = ConnectionStamp(term: state.tail.lastTerm, number: connection)
    if claim.generation == 0 {
      (beat.topics, beat.heldTopics, beat.rebalanceMs) = (topics, topics, 2_000)
    }
    edit(&beat)
    switch send(KafkaGroupRequest("g", subject: subject, as: claim, .consumerHeartbeat(beat))) {
    case .share(let share): (epochs[id], shares[id]) = (share.epoch, share.partitions ?? shares[id])
    case .failed(let refusal): return refusal
    case let other: #expect(other == .done)
    }
    return nil
  }

  func commit(_ id: String, _ epoch: Int32?) -> KafkaGroupOutcome? {
    send(
      KafkaGroupRequest(
        "g", subject: "s", as: .init(id, generation: epoch ?? 0),
        .commit([KafkaOffset("t", next: 0)])))
  }

  /// Version 2, as Java's `cooperative-sticky` sends it.
  func subscription(_ topics: [String], _ owned: [UInt64], _ generation: UInt8) -> [UInt8] {
    var bytes: [UInt8] = [0, 2]
    bytes += ConsumerSubscription(topics: topics).bytes.dropFirst(2).dropLast(4)
    bytes += [0, 0, 0, 4, 0, 0, 0, generation]
    bytes += assignment(owned).dropFirst(2).dropLast(4)
    return bytes + [0, 0, 0, generation]
  }

  /// As a classic, cooperative member.
  @discardableResult
  func joinClassic(
    _ id: String, owning owned: [UInt64] = [], topics: [String] = ["t"],
    rebalanceMs: UInt32 = 9_000,
    instance: String? = nil
  )
    -> KafkaGroupOutcome?
  {
    var (member, way) = (KafkaMemberState(), KafkaMemberProtocol())
    let generation = UInt8(group?.members[id]?.consumer?.epoch ?? 0)
    (way.name, way.metadata) = ("cooperative-sticky", subscription(topics, owned, generation))
    (member.id, member.sessionMs, member.rebalanceMs, member.protocols) = (
      id, 9_000, rebalanceMs, [way]
    )
    let claim = KafkaMemberClaim(group?.members[id] == nil ? "" : id, instance: instance)
    var join = KafkaJoin(member, protocolType: "consumer")
    join.mayResume = { _, _, _ in true }
    return send(.init("g", subject: "s", as: claim, .join(join)))
  }

  func sync(_ id: String, _ generation: Int32?, _ given: [String: [UInt64]] = [:])
    -> KafkaGroupOutcome?
  {
    let claim = KafkaMemberClaim(id, generation: generation ?? 0)
    return send(.init("g", subject: "s", as: claim, .sync(given.mapValues(assignment))))
  }

  func assignment(_ partitions: [UInt64]) -> [UInt8] {
    ConsumerAssignment(topics: state.logs.topics(of: partitions)).bytes
  }

  /// Adds a member that leaves the group less than 100 bytes.
  func fill() {
    let rack = String(
      repeating: "r", count: KafkaGroup.maxBytes - (group?.memberBytes ?? 0) - 350)
    #expect(
      beat("filler", topics: [], with: { ($0.rack, $0.newMember.sessionMs) = (rack, 60_000) })
        == nil)
  }

  func settle(_ ids: String...) {
    for _ in 0..<4 { for id in ids { #expect(beat(id, owning: shares[id]) == nil) } }
  }

  func failOver() throws {
    let old: Int = cluster.leader ?? 1
    cluster.cutPower(old)
    try cluster.start(old)
    cluster.run(milliseconds: 5_000) {
      cluster.leader.map { cluster[$0].hasCommittedInTerm } ?? false
    }
  }

  @Test
  func `a partition moves when its owner has released it, which ends that owner's earlier epochs`()
  {
    settle("a")
    let first: Int32? = epochs["a"]
    for id in ["b", "a", "b"] { beat(id) }
    #expect(shares == ["a": [1, 2], "b": []] && group?.phase == .reconciling)
    #expect(commit("a", first) == .each([nil]))
    // A delayed report releases nothing.
    #expect(beat("a", owning: [], epoch: first) == nil && beat("b") == nil && shares["b"] == [])
    settle("a", "b")
    #expect(shares == ["a": [1, 2], "b": [3, 4]] && group?.phase == .stable)
    #expect(commit("a", first) == .failed(.staleEpoch) && commit("a", epochs["a"]) == .each([nil]))
    #expect(beat("a", epoch: first) == .fencedEpoch && beat("a", epoch: 99) == .fencedEpoch)
  }

  @Test func `a member that keeps a partition beyond its rebalance timeout is removed`() {
    settle("a")
    for _ in 0..<4 {
      #expect(beat("b") == nil && beat("a") == nil)
      cluster.run(milliseconds: 600)
    }
    #expect(beat("a") == .unknownMember && beat("b") == nil && shares["b"] == [1, 2, 3, 4])
  }

  @Test func `heartbeats write nothing, also after a failover and on full disks`() throws {
    settle("a", "b")
    let before: KafkaGroup? = group
    try failOver()
    let end: UInt64 = state.tail.nextIndex
    settle("a", "b")
    #expect(state.tail.nextIndex == end)
    for node in 1...3 { cluster.limit(node, room: -Group.fullBytes / 2) }
    cluster.run(milliseconds: 10_000)
    settle("a", "b")
    #expect(group == before)
  }

  @Test func `a static member gets its partitions back, but only after it has left`() {
    beat("a", instance: "i")
    settle("a", "b")
    let other: KafkaMemberState? = group?.members["b"]
    #expect(beat("next", instance: "i") == .unreleasedInstance)
    #expect(
      beat("a", epoch: -2, instance: "i") == nil && commit("a", epochs["a"]) == .failed(.staleEpoch)
    )
    #expect(beat("b") == nil && beat("next", instance: "i") == nil && shares["next"] == shares["a"])
    #expect(beat("a", instance: "i") == .fencedInstance && group?.members["b"] == other)
  }

  @Test func `neither another subject nor a delayed request can join or leave for a member`() {
    beat("a", connection: 2)
    for epoch: Int32 in [0, -1] {
      #expect(beat("a", epoch: epoch, subject: "other", connection: 3) == .unknownMember)
      #expect(beat("a", epoch: epoch) == .staleConnection)
    }
  }

  @Test func `members follow the creation and deletion of topics`() {
    beat("a", topics: ["later", "t"])
    create("later", partitions: 2)
    cluster.changeLog("t", .delete)
    cluster.run(milliseconds: 2_100)
    #expect(beat("a") == nil && shares["a"] == [5, 6])
    #expect(group?.subscriptions["later"]?.isFormer == false)
  }

  @Test func `a checkpoint has a handover in progress, and a restore no member`() throws {
    settle("a")
    for id in ["b", "a"] { beat(id) }
    var copy = try ReplicatedState(serialized: state.serialized())
    #expect(
      copy.kafkaGroups == state.kafkaGroups && copy.kafkaGroups["g"]?.members.holds(4) == true)
    let batch = FrameBatch()
    batch.append(.noOperation, [], behind: copy.tail, term: 200_000, clock: 0)
    copy.apply(PendingEntry(header: batch.last))
    #expect(
      copy.kafkaGroups["g"]?.phase == .empty && copy.kafkaGroups["g"]?.members.holds(4) == false)
  }

  @Test
  func
    `after a takeover during a classic rebalance, no partition moves before that generation is fenced`()
  {
    var member = KafkaMemberState()
    (member.sessionMs, member.rebalanceMs, member.protocols) = (9_000, 9_000, [.init()])
    member.protocols[0].metadata = ConsumerSubscription(topics: ["t"]).bytes
    func join(as claim: KafkaMemberClaim) {
      send(
        KafkaGroupRequest(
          "g", subject: "s", as: claim, .join(KafkaJoin(member, protocolType: "consumer"))))
    }
    for id in ["late", "waiting"] {
      member.id = id
      join(as: .init())
    }
    #expect(beat("a") == nil && shares["a"] == [] && commit("late", 1) == .each([nil]))
    join(as: .init("late"))
    #expect(
      beat("a") == nil && shares["a"] == [4] && commit("late", 1) == .failed(.otherGeneration))
  }

  @Test func `a takeover before the first sync leaves a classic member an encoded assignment`() {
    joinClassic("c")
    #expect(group?.phase == .syncing && beat("a") == nil)
    #expect(sync("c", 1) == .assigned(assignment([])))
  }

  @Test(arguments: [false, true])
  func `after going back, a member gets no partition that another still owns`(failsOver: Bool)
    throws
  {
    beat("a")
    for id in ["c", "d"] { joinClassic(id) }
    beat("a", epoch: -1)
    joinClassic("c", owning: [1, 2])
    joinClassic("d", owning: [3])
    if failsOver { try failOver() }
    #expect(
      sync("c", group?.generation, ["c": [1], "d": [2, 3, 4]]) == .assigned(assignment([1])))
    #expect(sync("d", group?.generation) == .assigned(assignment([3, 4])))
  }

  @Test(arguments: [(UInt64(3), UInt8(3)), (2, 2)])
  func `after going back, the assignor sees one generation, unless two members claim a partition`(
    claimed: UInt64, shown: UInt8
  ) {
    beat("a")
    for id in ["c", "d"] { joinClassic(id) }
    beat("a", epoch: -1)
    joinClassic("d", owning: [claimed])
    var seen: [[UInt8]] = []
    if case .joined(let new)? = joinClassic("c", owning: [1, 2]) {
      seen = new.members.flatMap(\.protocols).map(\.metadata)
    }
    #expect(seen == [subscription(["t"], [1, 2], shown), subscription(["t"], [claimed], 3)])
  }

  @Test func `a classic member has its whole rebalance timeout from the join that revokes`() {
    joinClassic("c", rebalanceMs: 2_000)
    #expect(sync("c", 1, ["c": [1, 2, 3, 4]]) != nil && beat("a") == nil)
    let heartbeat = KafkaGroupRequest("g", subject: "s", as: .init("c", generation: 1), .heartbeat)
    #expect(send(heartbeat) == .failed(.rebalancing))
    cluster.run(milliseconds: 1_400)
    joinClassic("c", owning: [1, 2, 3, 4], rebalanceMs: 2_000)
    cluster.run(milliseconds: 1_400)
    #expect(group?.members["c"]?.consumer?.revoking == [3, 4])
  }

  @Test func `members with one subject and expression share their matches until the last leaves`()
    throws
  {
    create("u", partitions: 2)
    for (id, subject) in [("a", "s"), ("b", "s"), ("c", "other")] {
      beat(id, topics: [], subject: subject, with: { ($0.pattern, $0.matched) = (".*", ["u"]) })
    }
    beat("a", with: { $0.matched = ["t", "u"] })
    #expect(group?.matches.all.map(\.topics) == [["u"], ["t", "u"]])
    #expect(group?.members.map(\.consumer?.target.count) == [2, 2, 2])
    #expect(group?.members["c"]?.consumer?.target == [5, 6])
    let copy: KafkaGroupTable = try ReplicatedState(serialized: state.serialized()).kafkaGroups
    #expect(copy == state.kafkaGroups && copy.bytes == group?.memberBytes)
    #expect(beat("a", epoch: -1) == nil && group?.matches.countForAllMembers == 3)
    #expect(beat("b", with: { $0.pattern = "" }) == nil && group?.subscribedTopics == ["u"])
    #expect(beat("b", epoch: -1) == nil && beat("c", epoch: -1, subject: "other") == nil)
    #expect(state.kafkaGroups.bytes == 0 && state.kafkaGroups.usage.bytes["other"] == 0)
  }

  @Test func `100 members fit with 10,000 matches, but no more`() {
    var (group, member) = (KafkaGroup("g", creator: "s"), KafkaMemberState())
    member.consumer = KafkaConsumerState()
    member.consumer?.pattern = ".*"
    group.setMatches(of: member, to: (0..<10_000).map { "orders-of-the-customer-\($0)" })
    for count in 1...101 {
      member.id = "\(count)"
      group.put(member)
      #expect((group.exceededLimit == nil) == (count <= 100))
    }
  }

  @Test func `a group's session applies from each member's next heartbeat`() throws {
    settle("a", "b")
    #expect(send(.init("g", subject: "s", .configure(.init(sessionMs: 3_000)))) == .done)
    try failOver()
    beat("a")
    cluster.run(milliseconds: 3_500)
    #expect(group?.members.map(\.id) == ["b"])
  }

  @Test func `a member of either protocol may name only so many topics`() {
    let topics: [String] = (0...KafkaGroup.maxNamedTopics).map { "absent\($0)" }
    let refusal: KafkaGroupRefusal = .tooMany("10000 topics that a Kafka member names")
    #expect(beat("a") == nil && beat("b", topics: topics) == refusal)
    #expect(joinClassic("c", topics: topics) == .failed(refusal))
  }

  @Test(arguments: [["t"], ["t", "u"]])
  func `a delayed heartbeat does not undo a newer subscription`(topics: [String]) {
    settle("a")
    #expect(beat("a", connection: 2, with: { $0.topics = topics }) == nil)
    #expect(beat("a", with: { $0.topics = ["old"] }) == .staleConnection)
    #expect(beat("a", owning: []) == .staleConnection)
    #expect(group?.members["a"]?.consumer?.topics == topics)
  }

  @Test func `at a limit, the partitions of a member that leaves go to the others`() {
    for id in ["a", "b"] { beat(id, topics: ["later", "t"]) }
    settle("a", "b")
    fill()
    create("later", partitions: 40)
    cluster.run(milliseconds: 2_100)
    #expect(beat("a", epoch: -1) == nil && beat("b") == nil && shares["b"] == [3, 4])
    cluster.run(milliseconds: 5_100)
    #expect(beat("b") == nil && shares["b"] == [1, 2, 3, 4] && group?.phase == .assigning)
  }

  @Test func `at a limit, a member stays without its new matches, and still loses old ones`() {
    beat("a", topics: [], with: { ($0.pattern, $0.matched) = (".*", ["denied", "t"]) })
    fill()
    let matched: [String] = ["t", String(repeating: "u", count: 200)]
    #expect(beat("a", with: { $0.matched = matched }) == nil && shares["a"] == [1, 2, 3, 4])
    #expect(group?.subscribedTopics == ["t"])
    let refusal: KafkaGroupRefusal? = beat(
      "a", with: { ($0.pattern, $0.matched) = (".+", matched) })
    #expect(refusal == .tooMany("\(KafkaGroup.maxBytes) bytes of a Kafka group's members"))
  }

  @Test func `a member has its whole rebalance timeout from when it is asked to release`() {
    for id in ["a", "b", "a"] { beat(id) }
    for _ in 0..<2 {
      cluster.run(milliseconds: 1_400)
      #expect(beat("a", owning: shares["a"]) == nil && shares["a"] == [1, 2])
    }
  }

  @Test func `offsets are not deleted if a member has subscribed since the check`() {
    settle("a")
    beat("b", topics: [])
    #expect(commit("a", epochs["a"]) == .each([nil]) && beat("a", with: { $0.topics = [] }) == nil)
    let claim = KafkaMemberClaim(generation: group?.generation ?? 0)
    #expect(beat("b", with: { $0.topics = ["t"] }) == nil && group?.generation == claim.generation)
    #expect(
      send(.init("g", subject: "s", as: claim, .deleteOffsets(["t"]))) == .failed(.interrupted))
  }

  @Test func `a group of other clients than consumers is not taken over`() {
    var member = KafkaMemberState()
    (member.id, member.sessionMs, member.rebalanceMs, member.protocols) = (
      "worker", 9_000, 9_000, [.init()]
    )
    send(KafkaGroupRequest("g", subject: "s", .join(KafkaJoin(member, protocolType: "connect"))))
    #expect(beat("a") == .noCommonProtocol && group?.members.map(\.id) == ["worker"])
  }

  @Test(arguments: [100, 1_000])
  func
    `the start of a group takes linear work, and a join changes only those that give a partition`(
      count: Int
    ) throws
  {
    let topics: [String] = (0..<10).map { "wide\($0)" }
    for topic in topics { create(topic, partitions: UInt32(count)) }
    var (table, round, now, work) = (KafkaGroupTable(), KafkaRound(), cluster.now, 0)
    let logs: LogTable = state.logs
    func join(_ id: Int) throws -> KafkaGroupChange {
      var step = KafkaReconciliation(
        table["g"] ?? KafkaGroup("g", creator: "s"), round, logs, at: now, assigning: .all)
      var beat = KafkaHeartbeat()
      beat.topics = topics
      try step.heartbeat(
        .init("g", subject: "s", as: .init("\(id)", generation: 0), .consumerHeartbeat(beat)), id: 0
      )
      step.finish()
      let change: KafkaGroupChange = step.group.change(since: table["g"])
      table.apply(change)
      (round, work) = (step.round, work + step.work)
      return change
    }
    for id in 1...count {
      now = now + (id == count ? 1_000_000_000 : 100_000)
      _ = try join(id)
    }
    now = now + 1_000_000_000
    #expect(try join(0).members.map(\.consumer?.target.count) == Array(repeating: 9, count: 10))
    #expect(work < 70 * count)
  }

  @Test(arguments: 5...7 as ClosedRange<UInt64>)
  func `no partition has two owners under both protocols, lost answers and failovers`(seed: UInt64)
    throws
  {
    create("mixed", partitions: 9)
    var clients = MixedKafkaGroup(
      seed: seed, topic: .init(name: "mixed", partitions: Array(5...13), logs: state.logs))
    var open: [(id: UInt64, call: MixedKafkaGroup.Call)] = []
    for turn in 1...1_500 where turn <= 1_000 || !clients.isSettled {
      let (hasFaults, now): (Bool, UInt64) = (turn <= 1_000, cluster.now.nanoseconds)
      // The last entries of a leader get lost.
      if hasFaults, turn % 200 == 197 { cluster.cutOff = [cluster.leader ?? 1] }
      for call in clients.step(hasFaults: hasFaults, at: now) {
        send(call.request)
        open.append((lastID, call))
      }
      clients.members = Set(state.kafkaGroups[MixedKafkaGroup.name]?.members.map(\.id) ?? [])
      let failsOver: Bool = hasFaults && turn % 200 == 0
      for (id, call) in open where failsOver || cluster.outcomes[id] != nil {
        clients.answered(
          call, cluster.outcomes[id]?.answer(as: KafkaGroupOutcome.self), hasFaults: hasFaults,
          at: now)
      }
      open.removeAll { failsOver || cluster.outcomes[$0.id] != nil }
      if failsOver {
        cluster.cutOff = []
        try failOver()
      }
      cluster.run(milliseconds: 20)
    }
    #expect(clients.breach == nil)
    #expect(clients.isSettled && clients.handovers > 30)
  }
}
