import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Protobuf
import Raft
import Replication
import SimulatedDisk
import TestReplicas
import Testing

/// The feature level of a cluster whose servers have different versions.
@Suite struct FeatureLevelTests {
  private static let second: UInt64 = 1_000_000_000
  private let group: Group

  /// The third server runs the previous version.
  init() throws { group = try Group(oldVersions: [3], upgradeDelay: 2 * Self.second) }

  private var levels: [UInt32] { (1...3).map { group[$0].applied.featureLevel } }
  private var folders: [UInt32] { (1...3).map { group[$0].engine.featureLevel } }

  private func restart(_ number: Int) throws {
    group.cutPower(number, .all)
    try group.start(number)
  }

  @Test func `the feature level rises when all servers have had the new version for long enough`()
    throws
  {
    group.run(milliseconds: 5_000)
    #expect(levels == Array(repeating: FeatureLevel.floor, count: 3))
    group.oldVersions = []
    try restart(3)
    group.run(milliseconds: 1_500)
    #expect(levels == Array(repeating: FeatureLevel.floor, count: 3))
    group.run(milliseconds: 5_000) { levels == Array(repeating: FeatureLevel.current, count: 3) }
    #expect(levels == Array(repeating: FeatureLevel.current, count: 3))
    #expect(folders == Array(repeating: FeatureLevel.current, count: 3))
  }

  @Test func `a leader raises a lower level to the floor with its first entry`() throws {
    let old = try Group(level: 6)
    let call = old.propose(try #require(old.leader), [1])
    old.run(milliseconds: 1_000) { !call.outcomes.isEmpty }
    let end: UInt64 = (1...3).map { old[$0].latest.position.index }.max() ?? 0
    old.level = FeatureLevel.current
    for number in 1...3 {
      old.cutPower(number, .all)
      try old.start(number)
      #expect(old[number].fitness.obstacle(to: .takeClients) == .belowFloor)
      #expect(old[number].fitness.allows(.serveReads))
    }
    old.run(milliseconds: 3_000) { (1...3).allSatisfy { old[$0].applied.position.index > end } }
    for number in 1...3 {
      #expect(old[number].applied.position.index == end + 1)
      #expect(old[number].applied.featureLevel == FeatureLevel.floor)
      #expect(old[number].engine.featureLevel == FeatureLevel.floor)
      #expect(old[number].fitness.allows(.takeClients) && old[number].committedEnd == 1)
    }
  }

  @Test func `servers can be downgraded before the feature level rises, and not afterwards`() throws
  {
    group.oldVersions = [1, 3]
    try restart(1)
    group.oldVersions = []
    for number in [1, 3] { try restart(number) }
    group.run(milliseconds: 8_000) { levels == Array(repeating: FeatureLevel.current, count: 3) }
    group.oldVersions = [1, 2, 3]
    for number in 1...3 {
      group.cutPower(number, .all)
      #expect(throws: CommitLogError.laterVersion(what: "/data", level: FeatureLevel.current)) {
        try group.start(number)
      }
    }
  }

  @Test func `an operator can raise the feature level at once, but only if all servers support it`()
    throws
  {
    let leader = try #require(group.leader)
    let refusal = CommandOutcome.refused(.featureLevel)
    #expect(group.finishUpgrade(leader) == refusal)
    group.oldVersions = []
    try restart(3)
    group.run(milliseconds: 500)
    let next = try #require(group.leader)
    #expect(group.finishUpgrade(next) == .done)
    #expect(group[next].applied.featureLevel == FeatureLevel.current)
    #expect(group.finishUpgrade(next) == .done, "there is nothing left to do")
  }

  @Test func `a follower with a full disk can raise its feature level, and still accepts records`()
    throws
  {
    group.oldVersions = []
    try restart(3)
    group.run(milliseconds: 500)
    let leader = try #require(group.leader)
    let follower = leader == 1 ? 2 : 1
    group[follower].disk.meter.refillReserve()
    group.disks[follower - 1].faults.capacity = group.disks[follower - 1].used
    #expect(group.finishUpgrade(leader) == .done)
    group.hold(6 - leader - follower, true)
    let call = group.propose(leader, [1])
    group.run(milliseconds: 1_000) { !call.outcomes.isEmpty }
    #expect(group[follower].engine.featureLevel == FeatureLevel.current)
    #expect(group[follower].committedEnd == 1)
  }

  @Test func `a server that is too old for an entry stops, and does not write the entry`() throws {
    let leader = try #require(group.leader)
    let (node, tail) = (group[3], group[3].latest.tail)
    let body = LevelEntry(FeatureLevel.current).serialized()
    let batch = FrameBatch()
    batch.append(.level, body, behind: tail, term: 9, clock: 1)
    let request = AppendRequest(
      term: 9, session: 1, previous: LogPosition(term: tail.lastTerm, index: tail.nextIndex - 1),
      commit: 0)
    let packet = Packet(
      .append(request), frames: batch.copy(from: tail.nextIndex, through: tail.nextIndex))
    _ = node.receive(packet, from: group[leader == 1 ? 2 : 1].id, at: group.now)
    #expect(
      node.diskFailure
        == .laterVersion(what: "entry \(tail.nextIndex)", level: FeatureLevel.current))
    #expect(node.latest.tail.nextIndex == tail.nextIndex)
  }
}
