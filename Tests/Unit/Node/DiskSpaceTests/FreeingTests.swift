import ClusterProtocol
import CommitLog
import LogState
import Raft
import Replication
import SimulatedDisk
import TestReplicas
import Testing

/// Rule 39 from end to end: what frees three full disks, so that writes resume. The log "kept" has one old record.
@Suite struct FreeingTests {
  private let group: Group

  init() throws {
    group = try Group.withLogs(3).0
    group.runsRetention = true
    group.append(to: ["kept"])
  }

  /// Restarts all servers on disks whose last byte another program has taken.
  private func restartWithOnlyReserve() throws {
    for number in 1...3 {
      group.cutPower(number, .all)
      group.takeSpace(number)
      try group.start(number)
      group[number].prepareSpace()
    }
    group.run(milliseconds: 3_000) { group.leader != nil }
  }

  private func expectResumed() throws {
    #expect(try group.resumesWrites())
    group.run(milliseconds: 2_000)
    for number in 1...3 { #expect(try group.readable("kept", on: number) == 2) }
  }

  @Test func `two small followers stop a fast producer in time for a deletion`() throws {
    for number in 1...3 where number != group.leader { group.limit(number, room: 100_000) }
    group.run(milliseconds: 200)
    // No disk is measured while they fill.
    group.runsRetention = false
    var count: Int = 0
    while count < 100, try group.accepts("gone", bytes: 5_000) { count += 1 }
    #expect((10..<25).contains(count))
    #expect((1...3).allSatisfy { group[$0].engine.reserve.timesUsed == 0 })
    group.runsRetention = true
    #expect(group.changeLog("gone", .delete) == .done)
    try expectResumed()
  }

  @Test func `cursor commits leave room for a truncation`() throws {
    group.limitAll(room: 100_000)
    try group.fill("gone")
    var cursor: CursorChange = CursorChange(name: "slow", nextOffset: 0)
    group.runsRetention = false
    var count: Int = 0
    repeat {
      count += 1
      try #require(count < 1_000)
      cursor.metadata = String(repeating: "\(count % 10)", count: 256)
    } while group.awaitOutcome(of: .changeCursor(cursor)) != .refused(.diskFull)
    group.runsRetention = true
    group.changeLog("gone", .truncate(before: group.offsets("gone", on: 1).upperBound))
    try expectResumed()
  }

  @Test func `retention frees disks that have only their reserve, and keeps to the limits`() throws
  {
    group.limitAll(room: 150_000)
    try group.fill("gone")
    try restartWithOnlyReserve()
    try #require(try !group.accepts("kept"))
    group.changeLog("gone", .update(LogSettings(retentionBytes: 20_000)))
    try expectResumed()
    let log: NamedLog = try #require(group[1].applied.logs["gone"])
    #expect(abs(Int(log.bytes) - 20_000) < Int(log.bytes) / log.offsets.count)
    for number in 1...3 { #expect(try group.readable("gone", on: number) == log.offsets.count) }
  }

  @Test func `compaction frees disks that have only their reserve`() throws {
    group.limitAll(room: 150_000)
    try group.fill {
      let leader: Int = try #require(group.leader)
      let (batch, call): (AppendBatch, NotingCall) = (AppendBatch { _, _ in }, NotingCall())
      let key: UInt8 = UInt8(group.offsets("gone", on: leader).count / 15)
      batch.add(
        [Record(value: Array(repeating: 1, count: 1_000), key: [key])], log: "gone", for: call)
      group.carryOut(leader, group[leader].append(batch, at: group.now))
      group.run(milliseconds: 100) { !call.outcomes.isEmpty }
      if case .appended? = call.outcomes.first { return true } else { return false }
    }
    try restartWithOnlyReserve()
    try #require(try !group.accepts("kept"))
    var settings: LogSettings = LogSettings()
    settings.compact = 1
    settings.compactAfterMs = 1
    group.changeLog("gone", .update(settings))
    try expectResumed()
    group.run(milliseconds: 3_000)
    let log: NamedLog = try #require(group[1].applied.logs["gone"])
    let end: UInt64 = log.offsets.upperBound
    let latest: [UInt64] = (0..<end).filter { $0 % 15 == 14 || $0 == end - 1 }
    #expect(log.offsets.filter { !log.removed.contains($0) } == latest)
  }
}
