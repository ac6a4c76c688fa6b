import ClusterProtocol
import LogState
import Maintenance
import Raft
import Replication
import TestReplicas
import Testing

/// Rule 39 while clients write: when cursors lose their hold. The logs "idle" and "slow" keep one record, and each has a cursor
/// at its start. That of "idle" is older.
@Suite struct HoldTests {
  private let group: Group
  private let leader: Int
  private var followers: [Int] { (1...3).filter { $0 != leader } }

  init() throws {
    (group, leader) = try Group.withLogs(3)
    group.runsRetention = true
    var limits: LogSettings = LogSettings(retainForCursors: 1)
    limits.retentionRecords = 1
    for log in ["idle", "slow"] {
      group.changeLog(log, .create(limits, ifNotExists: false))
      var cursor: CursorChange = CursorChange(name: "reader", nextOffset: 0)
      cursor.log = log
      group.awaitOutcome(of: .changeCursor(cursor))
      group.run(milliseconds: 10)
    }
    try write(20, to: "slow")
    try write(60, to: "idle")
  }

  private func write(_ count: Int, to log: String) throws {
    for _ in 0..<count { try #require(try group.accepts(log)) }
  }

  private func offsets(_ log: String) -> Range<UInt64> {
    group.offsets(log, on: group.leader ?? leader)
  }

  @Test func `the longest idle consumer loses its records before a write is refused`() throws {
    group.limitAll(room: 60_000)
    group.run(milliseconds: 4_000)
    #expect(offsets("idle") == 0..<60)
    for _ in 0..<65 {
      #expect(group.append(to: ["kept"]))
      group.run(milliseconds: 100)
    }
    #expect(offsets("idle") == 59..<60)
    for number in 1...3 { #expect(try group.readable("slow", on: number) == 20) }
  }

  @Test func `a writer that is faster than cleaning waits for a hold to end`() throws {
    group.limitAll(room: 40_000)
    // Cleaning does what it can, and may make another server the leader.
    group.run(milliseconds: 2_000)
    let leader: Int = try #require(group.leader)
    for number in 1...3 { group[number].maintenance.isPaused = true }
    var call: NotingCall = NotingCall()
    for _ in 0..<100 {
      call = group.propose(leader, Array(repeating: 0, count: 1_000), to: "kept")
      group.run(milliseconds: 10)
      guard case .appended? = call.outcomes.first else { break }
    }
    group.run(milliseconds: 3_000)
    #expect(call.outcomes.isEmpty && offsets("idle") == 0..<60)
    let end: UInt64 = offsets("kept").upperBound
    for number in 1...3 { group[number].maintenance.isPaused = false }
    group.run(milliseconds: 5_000) { !call.outcomes.isEmpty }
    #expect(offsets("kept").upperBound == end + 1 && offsets("idle") == 59..<60)
  }

  @Test func `no further hold ends before a majority has cleaned`() throws {
    for number in followers { group.limit(number, room: 10_000) }
    group[leader].maintenance.isPaused = true
    group.run(milliseconds: 2_000)
    for number in followers {
      try #require(group[number].maintenance.isExhausted(group[number].facts(at: group.now)))
      group[number].maintenance.isPaused = true
    }
    group[leader].maintenance.isPaused = false
    // The leader may end holds every three seconds.
    group.run(milliseconds: 10_000)
    #expect(offsets("idle") == 59..<60 && offsets("slow") == 0..<20)
    for number in followers { group[number].maintenance.isPaused = false }
    group.run(milliseconds: 5_000)
    #expect(offsets("slow") == 0..<20)
  }

  @Test func `a full leader hands over, and ends no hold`() throws {
    group.limit(leader, room: -1)
    group.run(milliseconds: 8_000)
    #expect(try group.leader != leader && group.accepts("kept"))
    for number in 1...3 { #expect(try group.readable("idle", on: number) == 60) }
  }
}
