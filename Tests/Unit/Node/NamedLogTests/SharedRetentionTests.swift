import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Protobuf
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Replication

/// The view of n1, which keeps records for a second, among three members.
@Suite struct SharedRetentionTests {
  private static let second: UInt64 = 1_000_000_000
  private let settings: ReplicaSettings = Self.settings(age: second)
  private let members: [Member] = (1...3).map {
    Member(NodeID(low: $0), name: "n\($0)", address: "", isLearner: false)
  }

  private static func settings(age: UInt64) -> ReplicaSettings {
    var settings = ReplicaSettings()
    settings.log.retention.age = age
    return settings
  }

  /// After reports of these ages from n2 and n3.
  private func view(_ ages: [UInt64]) -> SharedRetention {
    var view = SharedRetention(of: members[0].id, settings)
    for (member, age) in zip(members.dropFirst(), ages) {
      let report = SpaceControl(Self.settings(age: age)).report(
        isBlocked: false, isExhausted: false)
      view.heard(report, from: member.id)
    }
    return view
  }

  @Test func `each setting is the longest of all members`() {
    var (first, second) = (RetentionDefaults.standard, RetentionDefaults.standard)
    (first.bytes, first.age, first.offsetRetention, first.retainsWhenFull) = (5, 1, 7, true)
    (second.age, second.offsetRetention, second.retainsForCursors) = (9, 3, true)
    (second.maxBytesForCursors, second.bucketKeep) = (1, .max)
    var expected = first
    (expected.bytes, expected.age, expected.retainsForCursors) = (0, 9, true)
    expected.bucketKeep = .max
    #expect(first.longest(second) == expected && second.longest(first) == expected)
  }

  @Test func `an unknown member stops retention while the others differ, or until it reports`() {
    #expect(view([2 * Self.second]).inForce(among: members).age == 0)
    #expect(view([Self.second]).inForce(among: members).age == Self.second)
    let waits = [[Self.second], [Self.second, Self.second]].map {
      view($0).awaitsReport(among: members)
    }
    #expect(waits == [true, false])
  }

  @Test func `an added member agrees with the others, unless they differ`() {
    let added = Member(NodeID(low: 4), name: "n4", address: "", isLearner: true)
    let ages = [Self.second, 2 * Self.second].map { (age: UInt64) -> UInt64 in
      let stored = view([Self.second, age]).storing(in: members + [added], after: members)
      return view([]).inForce(among: stored).age
    }
    #expect(ages == [Self.second, 0])
  }

  @Test func `rule 62: a new retention deletes nothing while a member without it is down`()
    throws
  {
    let (group, _) = try Group.withLogs(3)
    group.append(to: ["kept"])
    #expect(group[1].latest.members.allSatisfy { $0.retention == nil })
    group.retention = Retention(age: Self.second)
    for number in 1...3 { group.cutPower(number, .all) }
    for starting in [[1, 2], [3]] {
      for number in starting { try group.start(number) }
      for _ in 0..<8 {
        group.run(milliseconds: 1_000)
        try group.applyRetention(group.leader ?? 1)
      }
      #expect(group.offsets("kept", on: 1) == (starting == [3] ? 1..<1 : 0..<1))
    }
  }

  @Test(
    arguments: [("", 0), ("compact", 0), ("delete", 0), ("delete, compact", 7)]
      as [(String, UInt64)])
  func `a compacted log inherits limits only by Kafka's policy for that`(
    policy: String, age: UInt64
  ) {
    var (defaults, log) = (RetentionDefaults(), LogSettings(retentionBytes: 5))
    (defaults.age, log.compact, log.labels["kafka:cleanup.policy"]) = (7, 1, policy)
    #expect(defaults.limits(of: log) == Retention(bytes: 5, age: age))
  }
}
