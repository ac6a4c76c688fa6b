import ClusterProtocol
import CommitLog
@testable import Maintenance
@testable import Replication
import LogState
import Raft
import TestReplicas
import Testing

@Suite struct CursorTests {
  /// A group whose feature level permits cursors, with three records in its log.
  private func group(
    _ count: Int = 3, retention: Retention = Retention(), maxHeld: UInt64 = 1 << 30
  ) throws -> (Group, leader: Int) {
    let group = try Group(count, retention: retention, upgradeDelay: 0, maxBytesForCursors: maxHeld)
    group.run(milliseconds: 2_000) {
      group.leader.map { group[$0].applied.featureLevel == FeatureLevel.current } ?? false
    }
    let leader = try #require(group.leader)
    for value in 0..<3 { group.propose(leader, [UInt8(value)]) }
    return (group, leader)
  }

  private func change(
    _ offset: UInt64?, expected: UInt64? = nil, rewinds: Bool = false
  ) -> Command {
    var change = CursorChange(name: "c", nextOffset: offset)
    change.expectedRevision = expected
    change.allowsRewind = rewinds
    return .changeCursor(change)
  }

  private func revision(_ outcome: CommandOutcome?) -> UInt64? {
    guard case .cursor(let cursor)? = outcome else { return nil }
    return cursor.revision
  }

  @Test func `each commit raises the revision, on all servers`() throws {
    let (group, leader) = try group()
    let first = try #require(revision(group.request(change(1), of: leader)))
    let second = try #require(revision(group.request(change(3), of: leader)))
    #expect(second > first)
    group.run(milliseconds: 200)
    for node in 1...3 {
      let cursor = try #require(group[node].applied.cursors["c"])
      #expect(cursor.revision == second)
      #expect(cursor.nextOffset == 3)
      #expect(cursor.updated > 0)
    }
  }

  @Test func `of two consumers that expect the same revision, one is refused`() throws {
    let (group, leader) = try group()
    let first = try #require(revision(group.request(change(1, expected: 0), of: leader)))
    guard
      case .refused(.cursor(.otherRevision(let current)))? = group.request(
        change(2, expected: 0), of: leader)
    else {
      Issue.record("the second consumer was not refused")
      return
    }
    #expect(current?.revision == first)
    #expect(revision(group.request(change(2, expected: first), of: leader)) != nil)
  }

  @Test func `a cursor moves back only on request, and never beyond the end of the log`() throws {
    let (group, leader) = try group()
    _ = group.request(change(2), of: leader)
    guard case .refused(.cursor(.rewind(let current)))? = group.request(change(1), of: leader)
    else {
      Issue.record("the cursor moved back")
      return
    }
    #expect(current.nextOffset == 2)
    #expect(revision(group.request(change(1, rewinds: true), of: leader)) != nil)
    #expect(group.request(change(4), of: leader) == .refused(.cursor(.beyondEnd(3))))
  }

  @Test func `a revision is not used again after the cursor was deleted`() throws {
    let (group, leader) = try group()
    let first = try #require(revision(group.request(change(2), of: leader)))
    #expect(group.request(change(nil), of: leader) == .done)
    #expect(group[leader].applied.cursors["c"] == nil)
    #expect(group.request(change(nil), of: leader) == .refused(.cursor(.notFound)))
    let second = try #require(revision(group.request(change(1, expected: 0), of: leader)))
    #expect(second > first)
  }

  @Test func `a commit that is repeated after a lost response succeeds, another one does not`()
    throws
  {
    let (group, leader) = try group()
    var commit = CursorChange(name: "c", nextOffset: 1)
    commit.expectedRevision = 0
    commit.metadata = "me"
    let first = try #require(revision(group.request(.changeCursor(commit), of: leader)))
    #expect(revision(group.request(.changeCursor(commit), of: leader)) == first)
    commit.metadata = "you"
    #expect(revision(group.request(.changeCursor(commit), of: leader)) == nil)
  }

  @Test func `changes during a disk write share one entry, unless they are of the same cursor`()
    throws
  {
    let (group, leader) = try group()
    group.hold(leader, true)
    _ = group.request(change(1), of: leader)
    let last = group[leader].latest.tail.nextIndex
    for name in ["c", "d", "e", "d"] {
      _ = group.request(.changeCursor(CursorChange(name: name, nextOffset: 3)), of: leader)
    }
    #expect(group[leader].latest.tail.nextIndex == last)
    group.hold(leader, false)
    group.run(milliseconds: 100)
    #expect(group[leader].latest.tail.nextIndex == last + 2)
    #expect(group[leader].applied.cursors.count == 3)
  }

  @Test func `cursors are listed in pages`() throws {
    let (group, leader) = try group()
    for name in ["b2", "a", "b1", "c", "b3"] {
      _ = group.request(.changeCursor(CursorChange(name: name, nextOffset: 1)), of: leader)
    }
    let cursors = group[leader].applied.cursors
    #expect(cursors.page("b", after: "", limit: 2).map(\.name) == ["b1", "b2"])
    #expect(cursors.page("b", after: "b2", limit: 2).map(\.name) == ["b3"])
    #expect(cursors.page("", after: "", limit: 9).map(\.name) == ["a", "b1", "b2", "b3", "c"])
    #expect(cursors.page("d", after: "", limit: 2).isEmpty)
  }

  @Test func `cursors survive a restart and come with a snapshot`() throws {
    let (group, leader) = try group()
    _ = group.request(change(2), of: leader)
    let bytes = group[leader].applied.serialized()
    #expect(try ReplicatedState(serialized: bytes).cursors == group[leader].applied.cursors)
    group.cutPower(leader)
    try group.start(leader)
    group.run(milliseconds: 3_000) { group.leader != nil }
    #expect(group[leader].latest.cursors["c"]?.nextOffset == 2)
  }

  @Test func `retention keeps what a cursor has not passed, up to a limit`() {
    let hold = RetentionHold(offset: 25, maxBytes: 250)
    let segments: [(end: UInt64, bytes: UInt64)] = [(10, 100), (20, 100), (30, 100), (40, 100)]
    #expect(hold.removable(segments) == 2)
    #expect(hold.removable(Array(segments.prefix(2))) == 2)
    // A cursor that is far behind keeps only the newest 250 bytes.
    #expect(RetentionHold(offset: 0, maxBytes: 250).removable(segments) == 2)
    #expect(RetentionHold(offset: 0, maxBytes: 400).removable(segments) == 0)
    #expect(RetentionHold(offset: 100, maxBytes: 400).removable(segments) == 4)
  }

  @Test(arguments: [true, false])
  func `records stay that a client protects while retention runs`(byCursor: Bool) throws {
    let (group, leader) = try group(retention: Retention(bytes: 8_000))
    group.configure(leader, LogSettings(retainForCursors: 1))
    for _ in 0..<40 { group.propose(leader, [UInt8](repeating: 7, count: 1_000)) }
    let found = try group[leader].disk.maintenance.applyRetention(
      group[leader].retentionRun(at: group.now))
    guard case .moveStarts = found else { throw CommitLogError.poisoned(why: "found \(found)") }
    if byCursor {
      _ = group.request(change(2), of: leader)
    } else {
      group.configure(leader, LogSettings(retentionBytes: -1))
    }
    _ = group[leader].finish(.retention(.success(found)), at: group.now)
    #expect(group[leader].latest.start.offset == 0)
  }

  @Test func `a cursor that moves back while retention runs holds no more than its limit`() throws {
    let (group, leader) = try group(retention: Retention(bytes: 8_000), maxHeld: 1_000)
    group.configure(leader, LogSettings(retainForCursors: 1))
    for _ in 0..<40 { group.propose(leader, [UInt8](repeating: 7, count: 1_000)) }
    _ = group.request(change(3), of: leader)
    let run = group[leader].retentionRun(at: group.now)
    let found = try group[leader].disk.maintenance.applyRetention(run)
    var rewind = CursorChange(name: "other", nextOffset: 2)
    rewind.allowsRewind = true
    _ = group.request(.changeCursor(rewind), of: leader)
    _ = group[leader].finish(.retention(.success(found)), at: group.now)
    #expect(group[leader].latest.start.offset > 20)
  }

  @Test func `the leader does not remove records that a cursor needs`() throws {
    let (group, leader) = try group(retention: Retention(bytes: 8_000))
    group.configure(leader, LogSettings(retainForCursors: 1))
    _ = group.request(change(2), of: leader)
    for _ in 0..<40 { group.propose(leader, [UInt8](repeating: 7, count: 1_000)) }
    try group.applyRetention(leader)
    #expect(group[leader].engine.offsets.lowerBound == 0)
    _ = group.request(change(43), of: leader)
    try group.applyRetention(leader)
    #expect(group[leader].engine.offsets.lowerBound > 20)
  }
}
