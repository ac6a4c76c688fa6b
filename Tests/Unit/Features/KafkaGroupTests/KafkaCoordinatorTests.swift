import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Raft
import TestReplicas
import Testing

@testable import GroupCoordinator
@testable import Replication

/// The group "g" of Kafka clients on three replicas. The default log has ten records. Sessions last 1 s, rebalances 2 s.
@Suite final class KafkaCoordinatorTests {
  private let cluster: Group
  private var lastID: UInt64 = 1_000_000

  init() throws {
    let cluster = try Group(3, upgradeDelay: 0, offsetRetention: IdleGroups.restTime)
    cluster.run(milliseconds: 2_000) {
      cluster.leader.map { cluster[$0].applied.featureLevel == FeatureLevel.current } ?? false
    }
    for value in 0..<10 { cluster.propose(try #require(cluster.leader), [UInt8(value)]) }
    self.cluster = cluster
  }

  private var state: ReplicatedState { cluster[cluster.leader ?? 1].applied }
  private var group: KafkaGroup? { state.kafkaGroups["g"] }

  /// Returns the outcome if there is one at once.
  @discardableResult
  private func ask(
    _ action: KafkaGroupRequest.Action, _ id: String = "", _ generation: Int32 = -1,
    instance: String? = nil
  ) -> KafkaGroupOutcome? {
    let (node, claim) = (
      cluster.leader ?? 1, KafkaMemberClaim(id, instance: instance, generation: generation)
    )
    let request = KafkaGroupRequest("g", subject: "s", as: claim, action)
    lastID += 1
    cluster.carryOut(node, cluster[node].request(.kafkaGroup(request), id: lastID, at: cluster.now))
    cluster.carryOut(node, cluster[node].endTurn(at: cluster.now))
    cluster.deliver()
    return outcome(lastID)
  }

  private func outcome(_ id: UInt64) -> KafkaGroupOutcome? {
    cluster.outcomes[id]?.answer(as: KafkaGroupOutcome.self)
  }

  private func member(_ id: String, _ names: [String] = ["range"], bytes: Int = 0)
    -> KafkaMemberState
  {
    var member = KafkaMemberState()
    (member.id, member.subject, member.sessionMs, member.rebalanceMs) = (id, "s", 1_000, 2_000)
    member.protocols = names.map {
      var way = KafkaMemberProtocol()
      (way.name, way.metadata) = ($0, [UInt8](repeating: 0, count: bytes))
      return way
    }
    return member
  }

  private func join(_ newID: String = "", _ names: [String] = ["range"]) -> KafkaGroupRequest.Action
  {
    .join(KafkaJoin(member(newID, names), protocolType: "consumer"))
  }

  private func commit(_ offset: UInt64) -> KafkaGroupRequest.Action {
    .commit([KafkaOffset("default", next: offset)])
  }

  /// The members "a", which leads, and "b", in generation 2.
  private func formPair(instanceOfB: String? = nil) {
    ask(join("a"))
    ask(join("b"), instance: instanceOfB)
    ask(join(), "a")
    ask(.sync(["a": [1], "b": [2]]), "a", 2)
    #expect(ask(.sync([:]), "b", 2) == .assigned([2]))
  }

  private func beat(_ ids: [String], _ generation: Int32, forMs time: Int) {
    for _ in 0..<time / 300 {
      for id in ids { ask(.heartbeat, id, generation) }
      cluster.run(milliseconds: 300)
    }
  }

  @Test func `a silent member is removed, and its commits are refused`() {
    formPair()
    beat(["a"], 2, forMs: 1_200)
    #expect(ask(.heartbeat, "a", 2) == .failed(.rebalancing))
    #expect(ask(commit(5), "b", 2) == .failed(.unknownMember))
    cluster.run(milliseconds: 1_200)
    #expect(group?.phase == .empty && group?.generation == 3 && state.kafkaGroups.bytes == 0)
  }

  @Test(arguments: [nil, "static"])
  func `a rebalance outlasts the sessions of waiting members, and ends without a late one`(
    _ instance: String?
  ) {
    formPair(instanceOfB: instance)
    ask(join(), "a")
    let waiting = lastID
    beat(["b"], 2, forMs: 1_800)
    #expect(outcome(waiting) == nil)
    beat(["b"], 2, forMs: 300)
    #expect(outcome(waiting) != nil && group?.generation == 3)
    #expect(group?.members.map(\.id) == (instance == nil ? ["a"] : ["a", "b"]))
  }

  @Test func `a leader that never assigns is removed`() {
    ask(join("a"))
    ask(join("b"))
    ask(join(), "a")
    ask(.sync([:]), "b", 2)
    let waiting = lastID
    beat(["a"], 2, forMs: 2_100)
    #expect(outcome(waiting) == .failed(.rebalancing) && group?.members.map(\.id) == ["b"])
  }

  @Test func `the protocol is the one that all support and most prefer`() {
    ask(join("a", ["own", "old", "new"]))
    for id in ["b", "c"] { ask(join(id, ["new", "old"])) }
    #expect(ask(join("d", ["own"])) == .failed(.noCommonProtocol))
    ask(join("", ["own", "old", "new"]), "a")
    #expect(group?.protocolName == "new" && group?.members.count == 3)
  }

  @Test func `members keep their partitions while the disks are full`() {
    formPair()
    for node in 1...3 { cluster.limit(node, room: -Group.fullBytes / 2) }
    cluster.losePatience()
    for action in [commit(5), .delete(logs: []), .deleteOffsets(["default"])] {
      ask(action, "a", 2)
      #expect(cluster.outcomes[lastID] == .refused(.diskFull))
    }
    #expect(ask(.heartbeat, "a", 2) == .done)
    for node in 1...3 { cluster.limit(node, room: 1 << 20) }
    beat(["a", "b"], 2, forMs: 1_500)
    #expect(ask(commit(5), "b", 2) == .each([nil]) && group?.phase == .stable)
  }

  @Test func `a group and its offsets can be deleted while the disks are full`() {
    #expect(ask(commit(5)) == .each([nil]))
    #expect(ask(.delete(logs: [])) == .failed(.interrupted))
    for node in 1...3 { cluster.limit(node, room: -Group.fullBytes / 2) }
    cluster.run(milliseconds: 200)
    #expect(ask(.delete(logs: [0])) == .done)
    #expect(group == nil && state.cursors.sorted.isEmpty && state.cursors.creators["s"] == 0)
  }

  @Test func `a checkpoint has members and offsets, and a restore only the offsets`() throws {
    formPair()
    ask(commit(5), "a", 2)
    var copy = try ReplicatedState(serialized: state.serialized())
    #expect(copy.kafkaGroups == state.kafkaGroups && copy.cursors == state.cursors)
    let batch = FrameBatch()
    batch.append(.noOperation, [], behind: copy.tail, term: 200_000, clock: 0)
    copy.apply(PendingEntry(header: batch.last))
    #expect(copy.kafkaGroups["g"]?.phase == .empty && copy.cursors.logs(ofGroup: "g") == [0])
    #expect(!expires(copy, at: .max))
  }

  private func expires(_ state: ReplicatedState, at clock: UInt64) -> Bool {
    var writer = KafkaGroupWriter(after: state, ReplicaSettings(), clock: clock)
    writer.deleteAbandoned(by: .weekOfOffsets)
    return writer.groups.isEmpty
  }

  @Test func `the retention of offsets begins with the last member or commit`() throws {
    formPair()
    ask(commit(5), "a", 2)
    #expect(!expires(state, at: .max))
    cluster.run(milliseconds: 1_500)
    let end = try #require(group).idleSince + IdleGroups.restTime
    #expect(!expires(state, at: end - 1) && expires(state, at: end))
    ask(commit(5))
    #expect(!expires(state, at: end))
  }

  /// Lets time pass on the leader, and then on a new one.
  private func restartAll(afterDays days: UInt64) throws {
    cluster.now = cluster.now + days * 86_400_000_000_000
    for node in 1...3 { cluster.carryOut(node, cluster[node].endTurn(at: cluster.now)) }
    cluster.run(milliseconds: 200)
    for node in 1...3 { cluster.cutPower(node) }
    for node in 1...3 { try cluster.start(node) }
    cluster.run(milliseconds: 2_000)
  }

  @Test func `offsets outlast a jump of all clocks`() {
    ask(commit(5))
    for clock in cluster.clocks + cluster.steadyClocks { clock.now += 8 * 86_400_000_000_000 }
    cluster.run(milliseconds: 62_000)
    #expect(state.cursors["kafka:g"]?.nextOffset == 5)
  }

  @Test func `offsets expire although no server runs for a week`() throws {
    ask(commit(5))
    try restartAll(afterDays: 4)
    #expect(state.cursors["kafka:g"]?.nextOffset == 5)
    #expect(try ReplicatedState(serialized: state.serialized()).idleTime == state.idleTime)
    try restartAll(afterDays: 4)
    #expect(group == nil && state.cursors["kafka:g"] == nil)
  }

  @Test func `the settings of a group outlast its offsets`() throws {
    let settings = KafkaGroupSettings(sessionMs: 5_000, heartbeatMs: 1_000)
    ask(.configure(settings))
    ask(commit(5))
    try restartAll(afterDays: 8)
    #expect(group?.settings == settings && state.cursors["kafka:g"] == nil)
    #expect(try ReplicatedState(serialized: state.serialized()).kafkaGroups == state.kafkaGroups)
    ask(.configure(KafkaGroupSettings()))
    try restartAll(afterDays: 1)
    #expect(group == nil)
  }

  @Test func `groups, members, bytes and offsets are limited for each subject`() throws {
    var (settings, limits) = (ReplicaSettings(), GroupLimits())
    (limits.groupsPerSubject, limits.membersPerSubject) = (6, 5)
    settings.subjectLimits.cursors = 1
    var writer = KafkaGroupWriter(after: state, settings, limits: limits, clock: 1)
    func admits(_ name: String, _ sizes: [Int] = [], by subject: String = "s") -> Bool {
      var group = KafkaGroup(name, creator: subject)
      for (place, size) in sizes.enumerated() { group.put(member("\(place)", bytes: size << 20)) }
      return (try? writer.admit(group)) != nil
    }
    let found = [
      !admits("a", [8]), ["a", "b", "c", "d"].allSatisfy { admits($0, [7]) }, !admits("e", [7]),
      !admits("e", [0, 0]), admits("e", [0]), admits("f"), !admits("g"), admits("g", by: "other"),
    ]
    #expect(!found.contains(false))
    let results = try ["f", "g", "f"].enumerated().flatMap { offset, name in
      try writer.commit(
        [KafkaOffset("default", next: UInt64(offset))], .init(name, subject: "s", .heartbeat))
    }
    #expect(results == [nil, .tooMany("1 cursors (limits.cursorsPerSubject)"), nil])
  }

  @Test func `offsets leave the limit of other cursors alone`() {
    ask(commit(5))
    #expect(state.cursors.count == 0 && state.cursors.firstNeeded == [0: 5])
  }
}
