import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogState
import Protobuf
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// Rule 39 for the replicated state: the reserve covers its checkpoint.
@Suite struct StateSpaceTests {
  private func commit(_ number: Int, on group: Group, of leader: Int = 1) -> CommandOutcome? {
    let offset = KafkaOffset("gone", next: 0, metadata: String(repeating: "m", count: 2_000))
    return group.request(
      .kafkaGroup(KafkaGroupRequest("g\(number)", subject: "", .commit([offset]))), of: leader)
  }

  @Test(arguments: [false, true])
  func `offsets stop while the reserve covers them, and a deletion frees the disk`(
    isBesieged: Bool
  ) throws {
    let (group, _) = try Group.withLogs(1)
    group.append(to: ["kept"])
    group.limit(1, room: 200_000)
    var count = 0
    while commit(count, on: group) != .refused(.diskFull) {
      count += 1
      try #require(count < 100)
      for _ in 0..<4 { group.append(to: ["gone"]) }
      try group.maintain(rounds: 1)
      let bytes = 2 * group[1].applied.serialized().count
      #expect(group[1].engine.reserve.held.checkpoint >= bytes)
    }
    #expect(count > 5)
    if isBesieged { group.besiege(1) }
    #expect(group.changeLog("gone", .delete) == .done)
    try group.maintain(rounds: 8)
    #expect(group[1].engine.sizeBytes < 16_000)
    #expect(isBesieged || group.append(to: ["kept"]))
    group.cutPower(1)
    try group.start(1)
    group.run(milliseconds: 500)
    #expect(group[1].applied.logs["gone"] == nil)
    #expect(try group.readable("kept", on: 1) == (isBesieged ? 1 : 2))
  }

  @Test(arguments: [false, true])
  func `a follower refuses a snapshot that leaves no reserve, until a deletion shrinks it`(
    isVoteNeeded: Bool
  ) throws {
    let (group, leader) = try Group.withLogs(3)
    let small = leader % 3 + 1
    group.append(to: ["kept"])
    group.cutPower(small)
    for number in 0..<60 { _ = commit(number, on: group, of: leader) }
    for _ in 0..<100 { group.append(to: ["gone"]) }
    group.changeLog("gone", .truncate(before: 100))
    for _ in 0..<8 {
      try group.applyRetention(leader)
      group.run(milliseconds: 400)
    }
    try group.start(small)
    group.limit(small, room: 250_000)
    try group.maintain(rounds: 8)
    try #require(group[small].snapshotAwaitsSpace && group[small].engine.reserve.isComplete)
    let other: Int = 6 - leader - small
    group.hold(other, isVoteNeeded)
    group.changeLog("gone", .delete)
    group.run(milliseconds: 1_500)
    if isVoteNeeded {
      // The deletion waits for the other follower's disk, and the full one keeps its reserve.
      #expect(group[leader].applied.logs["gone"] != nil)
      #expect(group[small].snapshotAwaitsSpace && group[small].engine.reserve.isComplete)
      group.hold(other, false)
      group.run(milliseconds: 500)
    }
    #expect(group[leader].applied.logs["gone"] == nil)
    try group.maintain(rounds: 8)
    #expect(group[small].applied.position == group[leader].applied.position)
    #expect(try !group[small].snapshotAwaitsSpace && group.readable("kept", on: small) == 1)
  }

  @Test func `a request is refused if its partitions multiply it beyond the room`() throws {
    let (group, _) = try Group.withLogs(1)
    var settings = LogSettings()
    settings.partitions = 20
    group.changeLog("topic", .create(settings, ifNotExists: false))
    group.limit(1, room: 50_000)
    settings.partitions = 1_000
    #expect(group.changeLog("wide", .create(settings, ifNotExists: false)) == .refused(.diskFull))
    var labels = LogSettings()
    labels.labels["note"] = String(repeating: "x", count: 1_000)
    #expect(group.changeLog("topic", .update(labels)) == .refused(.diskFull))
    group.changeLog("kept", .update(labels))
    #expect(group[1].applied.logs["kept"]?.settings.labels.count == 1)
    group.limit(1, room: -100_000)
    group.changeLog("topic", .update(LogSettings(retentionBytes: 1, retentionMs: 1)))
    #expect(group[1].applied.logs["topic"]?.settings.retentionBytes == 1)
  }
}
