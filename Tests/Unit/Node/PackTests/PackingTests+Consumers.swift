import ClusterProtocol
import LogState
import CommitLog
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// What consumers of several logs read while packing, or a deletion, removes entries.
extension PackingTests {
  @Test(arguments: [false, true])
  func `a server that lags gives a consumer no records from before its start`(
    _ deletesLog: Bool
  ) throws {
    let (group, leader, away) = try filled(3, away: true)
    if deletesLog { change(group, "busy", .delete) }
    var (fresh, position): (OrderPosition?, OrderPosition?) = (nil, nil)
    let all = try consume(group[leader], ["quiet", "busy"], from: &fresh)
    var found: [String] = []
    for (node, most) in [(leader, 0), (away, .max), (leader, .max)] {
      found += try #require(
        try consume(group[node], ["quiet", "busy"], from: &position, most: most))
    }
    #expect(found == all)
  }

  @Test func `a server that lags does not go on in a deleted log that a consumer has skipped`()
    throws
  {
    let (group, leader, away) = try filled(3)
    var position: OrderPosition?
    func next(_ most: Int, on number: Int) throws -> [String]? {
      try consume(group[number], ["quiet", ""], from: &position, most: most)
    }
    #expect(try next(2, on: leader) == ["quiet0", "0"])
    group.cutOff = [away]
    change(group, "quiet", .delete)
    #expect(try next(2, on: leader) == ["1", "2"])
    #expect(try next(2, on: away) == [], "it would leave a gap after quiet0")
    group.cutOff = []
    group.run(milliseconds: 5_000) {
      group[away].applied.position == group[leader].applied.position
    }
    #expect(try next(2, on: away) == ["3", "4"])
  }

  @Test
  func `a consumer of several logs reads on through packing, and is told only of real losses`()
    throws
  {
    let (group, _, _) = try filled()
    var (fresh, position): (OrderPosition?, OrderPosition?) = (nil, nil)
    let all = try #require(try consume(group[1], ["quiet", "", "busy"], from: &fresh))
    let first = try #require(
      try consume(group[1], ["quiet", "", "busy"], from: &position, most: 6))
    try pack(group, 1)
    var (resumed, behind) = (position, position)
    change(group, "quiet", .truncate(before: 3))
    #expect(try consume(group[1], ["quiet", "", "busy"], from: &resumed).map { first + $0 } == all)
    change(group, "quiet", .truncate(before: 4))
    #expect(try consume(group[1], ["quiet", "", "busy"], from: &behind) == nil)
    #expect(
      try consume(group[1], ["quiet", "", "busy"], from: &behind)
        == all.dropFirst(6).filter { $0 != "quiet3" })
  }

  @Test func `a position keeps the start of a log until that is looked up`() throws {
    let (group, _, _) = try filled()
    change(group, "quiet", .truncate(before: 3))
    try #require(group[1].applied.logs["quiet"]?.start.lacksPart == true)
    var position: OrderPosition?
    #expect(try consume(group[1], ["quiet"], from: &position, most: 2) == ["quiet3", "quiet4"])
    #expect(position?.starts.first?.offset == 3)
    var behind: OrderPosition? = position
    try pack(group, 1)
    group.propose(1, [Self.rounds], to: "quiet")
    let rest: [String] = (5...Self.rounds).map { "quiet\($0)" }
    #expect(try consume(group[1], ["quiet"], from: &position) == rest)
    #expect(position?.starts.isEmpty == true)
    change(group, "quiet", .truncate(before: 6))
    #expect(try consume(group[1], ["quiet"], from: &behind) == nil)
  }
}
