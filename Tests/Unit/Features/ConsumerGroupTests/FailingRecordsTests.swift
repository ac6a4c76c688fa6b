import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Raft
import TestReplicas
import Testing

@testable import GroupCoordinator
@testable import Replication

/// A leader's coordinator without Raft and disks, so that hours pass quickly. The group "g" has four slots.
@Suite final class FailingRecordsTests {
  private var state: ReplicatedState
  private let coordinator = GroupCoordinator(GroupLimits())
  private var milliseconds: UInt64 = 0

  init() throws {
    let cluster = try Group(3, upgradeDelay: 0)
    cluster.run(milliseconds: 2_000) {
      cluster.leader.map { cluster[$0].applied.featureLevel == FeatureLevel.current } ?? false
    }
    let leader = try #require(cluster.leader)
    for value in 0..<20 { cluster.propose(leader, [UInt8(value)]) }
    _ = cluster.request(
      .changeLog(LogRequest("dead", .create(LogSettings(), ifNotExists: false))), of: leader)
    state = cluster[leader].applied
  }

  private var group: ConsumerGroup { state.groups["g"] ?? ConsumerGroup("", GroupOrigin()) }
  private var slots: [GroupSlotState] { group.slots }

  @discardableResult
  private func turn(_ action: GroupRequest.Action? = nil) throws -> GroupOutcome? {
    let (now, time) = (Instant.zero + milliseconds * 1_000_000, 1 << 62 + milliseconds * 1_000_000)
    let builder = EntryBuilder(
      FrameBatch(), after: state.tail, state.producers, state.logs, state.settings,
      term: state.tail.lastTerm, committed: 0, clock: time)
    var writer = GroupWriter(builder, after: state, limits: GroupLimits())
    coordinator.start(state.groups, at: now, time: time)
    coordinator.checkTimers(&writer, at: now)
    if let action { coordinator.add(GroupRequest("g", subject: "s", action), id: 1) }
    let outcome = coordinator.write(&writer, maxBytes: .max, admits: { _ in true }, at: now).first?
      .outcome
    for entry in writer.finish(provingLeadership: false) { state.apply(entry) }
    if let refusal = outcome?.answer(as: GroupRefusal.self) { throw refusal }
    return outcome?.answer(as: GroupOutcome.self)
  }

  private func join(name: String = "w", maxAttempts: UInt32 = 0, letters: String = "dead") throws {
    var join = GroupJoin(GroupDefinition(logs: ["default"]), memberName: name)
    (join.definition.slots, join.definition.settings.sessionMs) = (4, 3_600_000)
    join.definition.settings.maxAttempts = maxAttempts
    (join.definition.settings.deadLetterLog, join.takesRedrives) = (letters, true)
    try turn(.join(join))
  }

  private func step(_ number: Int, bytes: Int = 1, _ adjust: (inout SlotStep) -> Void) -> SlotStep {
    let (slot, record) = (slots[number], Record(value: Array(repeating: 0, count: bytes)))
    var step = SlotStep(
      slot: slot.slot, epoch: slot.epoch, from: slot.workPosition, to: slot.workPosition)
    step.record = StepRecord(
      log: "default", offset: step.to, letter: DeadLetter(record, to: "dead"))
    adjust(&step)
    return step
  }

  private func commit(_ number: Int, _ adjust: (inout SlotStep) -> Void) throws {
    var commit = GroupCommit(member: slots[number].owner, steps: [step(number, adjust)])
    if commit.steps[0].to > commit.steps[0].from {
      commit.steps[0].lastHandled = commit.steps[0].from
    }
    try turn(.commit(commit))
  }

  private func wait(seconds: Int, failing: Bool = false) throws {
    for _ in 0..<2 * seconds {
      milliseconds += 500
      try turn()
      for slot in 0..<4 where failing && !slots[slot].isPaused {
        try commit(slot) { $0.error = "down" }
      }
    }
  }

  private func pause(_ isPaused: Bool) throws {
    try turn(.update(GroupUpdate(GroupDefinition(logs: ["default"]), isPaused: isPaused)))
  }

  @Test func `an outage of a minute makes no dead letter, and all slots go on within 4 seconds`()
    throws
  {
    try join()
    try wait(seconds: 60, failing: true)
    #expect(group.deadLetters == 0 && group.isFailing)
    #expect(slots.allSatisfy { $0.attempts < 16 })
    try wait(seconds: 4)
    try commit(try #require(slots.firstIndex { !$0.isPaused })) { $0.to += 1 }
    #expect(slots.allSatisfy { !$0.isPaused } && !group.isFailing)
  }

  @Test func `ten minutes of failing make a dead letter, and a pause does not count`() throws {
    try join()
    try wait(seconds: 300, failing: true)
    try pause(true)
    try wait(seconds: 100)
    try pause(false)
    coordinator.stop()
    try wait(seconds: 295, failing: true)
    #expect(group.deadLetters == 0)
    try wait(seconds: 70, failing: true)
    #expect(group.deadLetters == 4)
  }

  @Test func `only failures with a success between them count against a record`() throws {
    try join()
    for _ in 0..<4 {
      for _ in 0..<3 { try commit(0) { $0.error = "bad" } }
      for _ in 0..<2 { try commit(1) { $0.to += 1 } }
    }
    #expect(group.deadLetters == 0)
    try commit(0) { $0.error = "bad" }
    #expect(group.deadLetters == 1)
  }

  @Test func `ten minutes need five attempts`() throws {
    try join()
    for _ in 0..<5 {
      #expect(group.deadLetters == 0)
      milliseconds += 300_000
      try commit(0) { $0.error = "slow" }
    }
    #expect(group.deadLetters == 1)
  }

  @Test func `time without an owner is no time of failing`() throws {
    for _ in 0..<8 {
      try join()
      milliseconds += 1_000
      try commit(0) { $0.error = "down" }
      try turn(.leave(member: slots[0].owner))
      milliseconds += 3_600_000
    }
    #expect(group.deadLetters == 0 && slots[0].failingMs == 7_000)
  }

  @Test func `the successes of any member count against a record that kills its workers`() throws {
    for _ in 0..<3 { try join() }
    try commit(0) { $0.isAttempt = true }
    try join()
    try join(name: "other")
    for slot in 1..<4 where slots[slot].mustRelease { try commit(slot) { $0.releases = true } }
    let owner = slots[0].owner
    try commit(try #require(slots.firstIndex { $0.owner != owner })) { $0.to += 1 }
    #expect(slots[0].followsSuccess)
  }

  @Test func `a record that is put off uses no attempt, and a new leader keeps its time`() throws {
    try join(maxAttempts: 1)
    try commit(0) { ($0.error, $0.retryAfterMs) = ("busy", 100_000) }
    try wait(seconds: 50)
    coordinator.stop()
    try wait(seconds: 49)
    #expect(slots[0].isPaused && group.suspects[0]?.error == "busy")
    try wait(seconds: 2)
    #expect(!slots[0].isPaused && slots[0].attempts == 0 && group.deadLetters == 0)
    #expect(slots[0].retryAt != 0, "its owner must learn that the record was put off")
    try commit(0) { $0.to += 1 }
    #expect(slots[0].retryAt == 0 && group.suspects.isEmpty)
  }

  @Test func `a rejected record waits until the group has a dead-letter log`() throws {
    try join(letters: "")
    try commit(0) { ($0.error, $0.isRejected) = ("bad", true) }
    try wait(seconds: 60)
    #expect(slots[0].isPaused)
    try join()
    try wait(seconds: 1)
    #expect(!slots[0].isPaused)
    try commit(0) { ($0.error, $0.isRejected) = ("bad", true) }
    #expect(group.deadLetters == 1)
  }

  @Test func `isolation ends for all other records when one kills its worker alone`() throws {
    for _ in 0..<3 { try join() }
    #expect(slots.map(\.isolatedUntil) == [20, 20, 20, 20])
    try commit(1) { ($0.to, $0.isAttempt) = (5, true) }
    try join()
    #expect(slots.map(\.isolatedUntil) == [0, 6, 0, 0])
  }

  @Test func `letters beyond the size of an entry are refused`() throws {
    try join(maxAttempts: 1)
    let steps = (0..<4).map { step($0, bytes: 4 << 20) { $0.error = "bad" } }
    #expect(throws: GroupRefusal.self) {
      try self.turn(.commit(GroupCommit(member: self.slots[0].owner, steps: steps)))
    }
    #expect(group.deadLetters == 0)
  }

  @Test func `a checkpoint keeps waiting and redriven letters`() throws {
    try join(maxAttempts: 1)
    for _ in 0..<5 { try commit(0) { $0.error = "bad" } }
    try turn(.redrive(GroupRedrive(.offsets([1, 3, 4], log: try #require(state.logs["dead"]).id))))
    for slot in 0..<4 {
      try commit(slot) { $0.releases = true }
      try commit(slot) { $0.to = 2 }
    }
    #expect(group.letters.waiting.map(\.offsets) == [0..<1, 2..<3])
    #expect(group.letters.queue.map(\.offsets) == [4..<5] && group.letters.places == 2..<3)
    #expect(try ReplicatedState(serialized: state.serialized()).groups == state.groups)
  }

  @Test func `a full table forgets the oldest letters, and can still redrive the others`() throws {
    var letters = GroupLetters()
    var plan: LetterPlan { LetterPlan(letters, totalRuns: GroupTable.maxLetterRuns) { _ in 0 } }
    for first in stride(from: UInt64(0), to: 200, by: 10) {
      letters.apply(plan.adding(LetterRun(log: 1, offsets: first..<first + 3)))
    }
    #expect(
      letters.runCount == 16 && letters.forgotten == 12 && letters.waiting[0].offsets == 40..<43)
    #expect(throws: GroupRefusal.tooManyRuns(limit: 16)) {
      try plan.taking(GroupRedrive(.offsets([41], log: 1)), in: LogTable())
    }
    #expect(try plan.taking(GroupRedrive(.all(logs: [1])), in: LogTable()).1 == 48)
  }
}
