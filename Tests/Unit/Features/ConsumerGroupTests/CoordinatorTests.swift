import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Raft
import TestReplicas
import Testing

@testable import GroupCoordinator
@testable import Replication

/// The consumer group "g" on the default log of three replicas. The log has ten records.
@Suite struct CoordinatorTests {
  private let cluster: Group

  init() throws {
    let cluster = try Group(3, upgradeDelay: 0)
    cluster.run(milliseconds: 2_000) {
      cluster.leader.map { cluster[$0].applied.featureLevel == FeatureLevel.current } ?? false
    }
    let leader = try #require(cluster.leader)
    for value in 0..<10 { cluster.propose(leader, [UInt8(value)]) }
    _ = cluster.request(
      .changeLog(LogRequest("out", .create(LogSettings(), ifNotExists: false))), of: leader)
    self.cluster = cluster
  }

  private var state: ReplicatedState { cluster[cluster.leader ?? 1].applied }
  private var slots: [GroupSlotState] { state.groups["g"]?.slots ?? [] }
  private var outputs: Int? { state.logs["out"]?.offsets.count }

  @discardableResult
  private func ask(_ action: GroupRequest.Action, as subject: String = "s") throws -> GroupOutcome {
    let outcome = cluster.request(
      .group(GroupRequest("g", subject: subject, action)), of: try #require(cluster.leader))
    if let refusal = outcome?.answer(as: GroupRefusal.self) { throw refusal }
    let result: GroupOutcome? = outcome?.answer(as: GroupOutcome.self)
    return try #require(result)
  }

  private func join(slots: UInt32 = 1, name: String = "", limitMs: UInt32 = 0) throws -> UInt64 {
    var definition = GroupDefinition(logs: ["default"])
    (definition.slots, definition.settings.processingLimitMs) = (slots, limitMs)
    (definition.settings.sessionMs, definition.settings.maxAttempts) = (2_000, 2)
    definition.settings.deadLetterLog = "out"
    var join = GroupJoin(definition, memberName: name)
    join.maxUncommitted = 3
    return try ask(.join(join)).member
  }

  private func commit(
    _ slot: GroupSlotState, to position: UInt64, appendingTo logs: [String?] = [],
    _ adjust: (inout SlotStep) -> Void = { _ in }
  ) -> GroupRequest.Action {
    var step = SlotStep(slot: slot.slot, epoch: slot.epoch, from: slot.position, to: position)
    step.record = StepRecord(
      log: "default", offset: position, letter: DeadLetter(Record(value: [1]), to: "out"))
    adjust(&step)
    let outputs = GroupOutputs()
    for log in logs { outputs.add([Record(value: [7])], log: log) }
    return .commit(
      GroupCommit(member: slot.owner, steps: [step], outputs: logs.isEmpty ? nil : outputs))
  }

  @Test func `progress and records are one entry, which a repeat does not add again`() throws {
    _ = try join()
    let (index, request) = (
      state.position.index, commit(slots[0], to: 4, appendingTo: ["out", nil])
    )
    #expect(try !ask(request).isDuplicate)
    #expect(state.position.index == index + 1)
    #expect(try ask(request).isDuplicate)
    let follower = try #require(cluster.leader) % 3 + 1
    cluster.cutPower(follower)
    try cluster.start(follower)
    cluster.run(milliseconds: 500)
    for node in 1...3 {
      let copy = try ReplicatedState(serialized: cluster[node].applied.serialized())
      #expect(copy.groups == state.groups)
      #expect(
        [
          copy.groups["g"]?.lowestPosition, copy.tail.nextOffset,
          copy.logs["out"]?.offsets.upperBound,
        ] == [4, 11, 1])
    }
  }

  @Test func `a refused commit stores neither progress nor records`() throws {
    _ = try join()
    let slot = slots[0]
    for (action, refusal): (GroupRequest.Action, GroupRefusal) in [
      (commit(slot, to: 1, appendingTo: ["out", "none"]), .log(.log(.notFound("none")))),
      (commit(slot, to: 11, appendingTo: ["out"]), .beyondEnd(10)),
      (commit(slot, to: 2, appendingTo: ["out"]) { $0.from = 1 }, .fenced(slot)),
      (commit(slot, to: 2, appendingTo: ["out"]) { $0.epoch -= 1 }, .fenced(slot)),
    ] {
      #expect(throws: refusal) { try ask(action) }
    }
    #expect(throws: GroupRefusal.fenced(nil)) { try ask(commit(slot, to: 1), as: "other") }
    #expect(slots == [slot])
    #expect(outputs == 0)
  }

  @Test func `only as many slots move as balance needs, each after its release`() throws {
    var random = SeededRandom(seed: 7)
    var members = [try join(slots: 11)]
    for _ in 0..<40 {
      let before = slots
      var needed = 11 / (members.count + 1)
      if members.count > 1, random.next() % 3 == 0 {
        let member = members.remove(at: Int(random.next() % UInt64(members.count)))
        needed = before.count { $0.owner == member }
        try ask(.leave(member: member))
      } else {
        members.append(try join(slots: 11))
        #expect(slots.map(\.owner) == before.map(\.owner))
      }
      for slot in slots where slot.mustRelease {
        try ask(commit(slot, to: 0) { $0.releases = true })
      }
      let shares = members.map { member in slots.count { $0.owner == member && !$0.mustRelease } }
      #expect(shares.reduce(0, +) == 11)
      #expect(shares.allSatisfy { (0...1).contains($0 - 11 / members.count) })
      #expect(zip(before, slots).count { $0.epoch != $1.epoch } == needed)
    }
  }

  @Test func `a failover restarts sessions, and a silent member then loses its slots`() throws {
    let (_, standby) = (try join(), try join())
    let (slot, old) = (slots[0], try #require(cluster.leader))
    cluster.run(milliseconds: 1_500)
    cluster.cutPower(old)
    cluster.run(milliseconds: 5_000) { cluster.leader != nil }
    cluster.run(milliseconds: 1_500)
    #expect(try ask(.heartbeat(member: standby, busyMs: 0)).group?.slots == [slot])
    cluster.run(milliseconds: 1_000)
    #expect(slots[0].owner == standby)
    #expect(throws: GroupRefusal.fenced(nil)) { try ask(commit(slot, to: 1)) }
  }

  @Test func `a member past the processing limit loses its slots`() throws {
    let (busy, standby) = (try join(), try join())
    try ask(.heartbeat(member: busy, busyMs: 300_000))
    #expect(throws: GroupRefusal.fenced(nil)) { try ask(.heartbeat(member: busy, busyMs: 300_001)) }
    #expect(slots[0].owner == standby)
  }

  @Test func `a failure counts once, pauses only its slot, and ends as a dead letter`() throws {
    _ = try join(slots: 2)
    let failure = commit(slots[0], to: 2) { $0.error = "bad" }
    try ask(failure)
    #expect(throws: GroupRefusal.fenced(slots[0])) { try ask(failure) }
    cluster.run(milliseconds: 150)
    #expect(slots.map(\.isPaused) == [true, false])
    #expect(
      try ReplicatedState(serialized: state.serialized()).groups["g"]?.suspects[0]?.error == "bad")
    cluster.run(milliseconds: 100)
    #expect(!slots[0].isPaused && slots[0].attempts == 1 && outputs == 0)
    try ask(commit(slots[0], to: 2) { $0.error = "bad" })
    #expect(slots[0].position == 3 && slots[0].attempts == 0 && outputs == 1)
    #expect(state.groups.totals.suspects == 0)
  }

  @Test func `only deaths during an attempt count against a record`() throws {
    for isIsolated in [false, false, true, true] {
      _ = try join(name: "restarted")
      #expect(slots[0].isIsolated == isIsolated && slots[0].attempts == 0)
    }
    try ask(commit(slots[0], to: 0) { $0.isAttempt = true })
    try ask(.leave(member: slots[0].owner))
    for attempts: UInt32 in 0...2 {
      _ = try join(name: "restarted")
      #expect(slots[0].attempts == attempts && outputs == 0)
      cluster.run(milliseconds: 500)
      try ask(commit(slots[0], to: 0) { $0.isAttempt = true })
    }
    #expect(slots[0].position == 1 && outputs == 1 && !slots[0].isIsolated)
    for _ in 0..<2 { _ = try join(name: "restarted") }
    // The lost owners could hold three records.
    for position: UInt64 in 1...3 {
      #expect(slots[0].isIsolated)
      try ask(commit(slots[0], to: position) { $0.isAttempt = true })
      try ask(commit(slots[0], to: position + 1))
    }
    #expect(!slots[0].isIsolated)
  }

  @Test func `slots that advance or have no records are not isolated`() throws {
    for position: UInt64 in [1, 2, 10, 10, 10] {
      _ = try join(name: "restarted")
      #expect(!slots[0].isIsolated)
      try ask(commit(slots[0], to: position))
    }
  }

  @Test func `skip, reset and creating a group again give new epochs`() throws {
    _ = try join()
    for action: GroupRequest.Action in [
      .skip(slot: 0, from: 0, to: 1), .reset(position: 1), .delete,
    ] {
      let old = slots[0]
      if try ask(action).group == nil { _ = try join() }
      #expect(slots[0].epoch > old.epoch)
      #expect(throws: GroupRefusal.self) { try ask(commit(old, to: 5)) }
    }
  }

  private func limitDisks(room: Int) {
    for node in 1...3 { cluster.limit(node, room: room) }
    cluster.run(milliseconds: 200)
  }

  private func isRefusedAsFull(_ action: GroupRequest.Action) -> Bool {
    cluster.request(.group(GroupRequest("g", subject: "s", action)), of: cluster.leader ?? 1)
      == .refused(.diskFull)
  }

  @Test func `an owner that cannot release because the disks are full does not count as hung`()
    throws
  {
    let owner = try join(slots: 2, limitMs: 100)
    try ask(commit(slots[1], to: 1) { $0.isAttempt = true })
    let other = try join(slots: 2)
    let release = commit(slots[1], to: 2, appendingTo: ["out"]) { $0.releases = true }
    limitDisks(room: -1)
    for _ in 0..<6 {
      #expect(isRefusedAsFull(release))
      try ask(.heartbeat(member: other, busyMs: 0))
      cluster.run(milliseconds: 500)
    }
    #expect(slots[1].owner == owner && slots[1].attempts == 0)
    // Once it stops trying, the limit applies.
    for _ in 0..<4 {
      for member in [owner, other] { try ask(.heartbeat(member: member, busyMs: 0)) }
      cluster.run(milliseconds: 500)
    }
    #expect(slots[1].owner == other)
  }

  @Test func `a member's own session counts at once, also for a release that is awaited`() throws {
    let owner = try join(slots: 2, limitMs: 100)
    let other = try join(slots: 2)
    for member in [owner, other] { try ask(.setSession(member: member, milliseconds: 60_000)) }
    cluster.run(milliseconds: 5_000)
    #expect(slots.map(\.owner) == [owner, owner])
    try ask(.setSession(member: owner, milliseconds: 100))
    cluster.run(milliseconds: 500)
    #expect(slots.map(\.owner) == [other, other])
  }

  @Test func `a group can be deleted when there is no room for commands`() throws {
    _ = try join()
    limitDisks(room: -Group.fullBytes / 2)
    cluster.losePatience()
    #expect(isRefusedAsFull(.reset(position: 10)))
    try ask(.delete)
    #expect(state.groups.isEmpty)
  }

  @Test func `a member can end its attempt by leaving when there is no room for commands`() throws {
    let (owner, idle) = (try join(), try join())
    try ask(commit(slots[0], to: 0) { $0.isAttempt = true })
    limitDisks(room: -Group.fullBytes / 2)
    cluster.losePatience()
    #expect(isRefusedAsFull(commit(slots[0], to: 1) { $0.record = nil }))
    #expect(isRefusedAsFull(.leave(member: idle)))
    #expect(!isRefusedAsFull(.leave(member: owner)))
    limitDisks(room: 1 << 20)
    cluster.run(milliseconds: 3_000)
    #expect(slots[0].owner == 0 && slots[0].attempts == 0)
  }

  @Test func `ids and epochs grow under a leader whose checkpoint of version 1 lacks the history`()
    throws
  {
    var (state, known) = (state, HistoryState())
    (known.id, known.index) = (1_800_000_000_000_000, 1)
    var epoch: UInt64 = 0
    for histories in [[known], []] {
      var checkpoint = try Checkpoint(serialized: state.serialized())
      (checkpoint.term, checkpoint.histories) = (150_000, histories)
      state = try ReplicatedState(serialized: checkpoint.serialized())
      let builder = EntryBuilder(
        FrameBatch(), after: state.tail, state.producers, state.logs, state.settings, term: 150_000,
        committed: 0, clock: 0)
      var writer = GroupWriter(builder, after: state, limits: GroupLimits())
      let join = GroupJoin(GroupDefinition(logs: ["default"]), memberName: "restarted")
      let member = try writer.write(GroupRequest("g", subject: "s", .join(join))).member
      for entry in writer.finish(provingLeadership: false) { state.apply(entry) }
      let group = try #require(state.groups["g"])
      #expect(group.members.map(\.id) == [member])
      #expect(group.slots[0].epoch > epoch)
      epoch = group.slots[0].epoch
    }
  }
}
