import ClusterProtocol
import CommitLog
import LogState
import Raft
import Replication
import TestReplicas
import Testing

/// Rule 39 when one of three servers is full, and another one fails.
@Suite struct FullFollowerTests {
  private let group: Group
  private let leader: Int
  private let small: Int
  private let other: Int

  init() throws {
    (group, leader) = try Group.withLogs(3)
    small = leader % 3 + 1
    other = small % 3 + 1
    group.runsRetention = true
    group.append(to: ["kept"])
    group.limit(small, room: -60_000)
    group.run(milliseconds: 200)
  }

  @Test func `its reserve pays for the few entries that a deletion needs, and is filled again`()
    throws
  {
    group.besiege(small)
    #expect(group.append(to: ["gone"], bytes: 5_000))
    group.cutOff = [other]
    group.run(milliseconds: 1_000)
    #expect(group.awaitOutcome(of: .changeLog(LogRequest("gone", .delete))) == .done)
    #expect(group[small].engine.reserve.counts.forEntries > 0)
    group.cutOff = []
    group.limit(small, room: 1 << 20)
    #expect(try group.resumesWrites() && group[small].engine.reserve.isComplete)
  }

  @Test(arguments: [false, true], [false, true])
  func `the leader says why it refuses all changes, and the steps that it names help`(
    hasLeaderFailed: Bool, restarts: Bool
  ) throws {
    for _ in 0..<40 { group.append(to: ["gone"]) }
    let (failed, sound): (Int, Int) = hasLeaderFailed ? (leader, other) : (other, leader)
    group.cutPower(failed)
    group.run(milliseconds: 3_000)
    let why: String = try #require(group[sound].spaceShortage)
    #expect(
      why.hasPrefix(
        "n\(small) cannot catch up for lack of disk space, and n\(failed) does not answer"))
    #expect(why.contains("start n\(failed); or enlarge the disk of n\(small)"))
    let deletion: Command = .changeLog(LogRequest("gone", .delete))
    #expect(group.request(deletion, of: sound) == .refused(.diskFull))
    let call: NotingCall = group.propose(sound, [1], to: "kept")
    group.run(milliseconds: 10)
    #expect(call.outcomes == [.failed(.majorityLacksSpace(why))])
    #expect(try group.readable("kept", on: small) == 1)
    if restarts { try group.start(failed) } else { group.limit(small, room: 1 << 20) }
    group.run(milliseconds: 2_000)
    #expect(try group.awaitOutcome(of: deletion) == .done && group.resumesWrites())
  }
}
