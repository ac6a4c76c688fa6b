import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogState
import Raft
import Replication
import SimulatedDisk
import TestReplicas
import Testing

/// The consumer group "g" holds the log "held", which has filled three disks. Holds do not end for space.
@Suite struct GroupSpaceTests {
  private let cluster: Group
  private var group: ConsumerGroup? { cluster[cluster.leader ?? 1].applied.groups["g"] }

  init() throws {
    let cluster: Group = try Group.withLogs(3).0
    cluster.retainsWhenFull = true
    for number in 1...3 {
      cluster.cutPower(number, .all)
      try cluster.start(number)
    }
    cluster.run(milliseconds: 3_000) { cluster.leader != nil }
    cluster.runsRetention = true
    var limits: LogSettings = LogSettings(retainForCursors: 1)
    limits.retentionRecords = 1
    cluster.changeLog("held", .create(limits, ifNotExists: false))
    self.cluster = cluster
  }

  @discardableResult
  private func ask(_ action: GroupRequest.Action) -> CommandOutcome? {
    cluster.awaitOutcome(of: .group(GroupRequest("g", subject: "s", action)))
  }

  private func join(_ source: String) {
    var definition: GroupDefinition = GroupDefinition(logs: [source])
    definition.slots = 1
    definition.settings.sessionMs = 60_000
    definition.settings.maxAttempts = 1
    definition.settings.deadLetterLog = "gone"
    ask(.join(GroupJoin(definition, memberName: "")))
  }

  private func fill(behind source: String) throws {
    join(source)
    cluster.limitAll(room: 100_000)
    try cluster.fill("held")
    try #require(cluster.offsets("held", on: 1).lowerBound == 0)
  }

  @discardableResult
  private func commit(
    to position: UInt64, outputs: GroupOutputs? = nil, _ adjust: (inout SlotStep) -> Void = { _ in }
  ) throws -> CommandOutcome? {
    let slot: GroupSlotState = try #require(group?.slots.first)
    var step = SlotStep(slot: slot.slot, epoch: slot.epoch, from: slot.position, to: position)
    step.record = StepRecord(
      log: "held", offset: 0, letter: DeadLetter(Record(value: [1]), to: "gone"))
    adjust(&step)
    return ask(.commit(GroupCommit(member: slot.owner, steps: [step], outputs: outputs)))
  }

  @Test func `a refused commit counts no attempt, and progress frees the disks`() throws {
    try fill(behind: "he*")
    let first: UInt64 = try #require(group?.slots.first).position
    try commit(to: first) { $0.isAttempt = true }
    let outputs: GroupOutputs = GroupOutputs()
    outputs.add([Record(value: [7])], log: "kept")
    #expect(try commit(to: first + 1, outputs: outputs) == .refused(.diskFull))
    #expect(try commit(to: first) { $0.error = "no" } == .refused(.diskFull))
    ask(.leave(member: try #require(group?.slots.first).owner))
    join("he*")
    let slot: GroupSlotState = try #require(group?.slots.first)
    #expect(slot.position == first && slot.attempts == 0 && cluster.offsets("gone", on: 1).isEmpty)
    let end: UInt64 = GroupPosition.of(index: cluster[1].applied.tail.nextIndex)
    try commit(to: end) { $0.record = nil }
    #expect(try cluster.resumesWrites())
  }

  @Test func `deleting a group frees the disks`() throws {
    try fill(behind: "held")
    ask(.delete)
    #expect(try group == nil && cluster.resumesWrites())
  }
}
