@testable import SimulatedDisk
import CommitLog
import Synchronization
import Testing

/// Retention by size and age, segment by segment.
@Suite struct RetentionTests {
  private static let second: UInt64 = 1_000_000_000

  /// A log with four frames in each segment, one record in each frame, and a second between
  /// records.
  private func prepared(
    _ retention: Retention, records: Int = 22, disk: SimulatedDisk = SimulatedDisk()
  ) throws -> (disk: SimulatedDisk, log: SimulatedLog, clock: TestClock, CommitLog.Options) {
    let clock = TestClock()
    var options = CommitLog.Options.small(clock, entries: 4)
    options.retention = retention
    let log = try SimulatedLog("/log", disk: disk, options: options)
    for number in 0..<records {
      clock.advance(Self.second)
      _ = try log.append([Record(value: Array("value \(number)".utf8))])
    }
    return (disk, log, clock, options)
  }

  private func apply(_ log: SimulatedLog) throws -> [RetentionStep] {
    var steps: [RetentionStep] = []
    while let step = try log.applyRetention() { steps.append(step) }
    return steps
  }

  @Test func `without limits nothing is removed`() throws {
    let (_, log, _, _) = try prepared(Retention())
    #expect(try apply(log) == [])
    #expect(log.offsets == 0..<22)
  }

  @Test func `segments are removed while the others have at least the bytes to keep`() throws {
    let (disk, whole, clock, options) = try prepared(Retention(), records: 22)
    let sizes = disk.paths(ending: ".store").map { disk.bytes($0).count }
    let all = whole.sizeBytes
    try whole.close()
    for keep in stride(from: UInt64(1), through: all + 100, by: 37) {
      var random = SeededRandom(seed: keep)
      var options = options
      options.retention = Retention(bytes: keep)
      let copy = disk.afterPowerCut(.all, &random)
      let log = try SimulatedLog("/log", disk: copy, options: options)
      let steps = try apply(log)
      var rest = all
      var expected = 0
      for size in sizes.dropLast() {
        guard rest - UInt64(size) >= keep else { break }
        rest -= UInt64(size)
        expected += 1
      }
      #expect(steps.count == expected, "\(keep) bytes to be kept")
      #expect(steps.allSatisfy { $0.cause == .bytes && $0.removed.count == 4 })
      #expect(log.sizeBytes == rest)
      #expect(log.offsets == UInt64(expected * 4)..<22)
      #expect(try log.allRecords().map(\.offset) == Array(UInt64(expected * 4)..<22))
    }
    _ = clock
  }

  @Test func `segments are removed when their newest entry is older than the limit`() throws {
    // The records were appended at seconds 1 to 22, so the segments end at seconds 4, 8, 12, 16 and
    // 20.
    let (disk, log, clock, options) = try prepared(Retention(age: 10 * Self.second))
    let steps = try apply(log)
    // At second 22, records from before second 12 are too old: the segments that end at 4 and 8.
    #expect(steps.map(\.removed) == [0..<4, 4..<8])
    #expect(steps.allSatisfy { $0.cause == .age })
    #expect(try apply(log) == [])
    #expect(log.offsets == 8..<22)
    _ = clock
    try log.close()
    let again = try SimulatedLog("/log", disk: disk, options: options)
    #expect(again.offsets == 8..<22)
    #expect(disk.paths(ending: ".store").count == 4 && disk.paths(ending: ".index").count == 4)
  }

  @Test func `records in the only segment expire, too, and their offsets are not used again`()
    throws
  {
    let (disk, log, clock, options) = try prepared(Retention(age: 10 * Self.second), records: 2)
    clock.advance(9 * Self.second)
    #expect(try apply(log) == [])
    clock.advance(3 * Self.second)
    #expect(try apply(log).map(\.removed) == [0..<2])
    #expect(log.offsets == 2..<2)
    #expect(try log.append([Record(value: [7])]) == 2..<3)
    try log.close()
    let again = try SimulatedLog("/log", disk: disk, options: options)
    #expect(again.offsets == 2..<3)
    #expect(try again.allRecords().map(\.value) == [[7]])
  }

  // MARK: Time

  @Test func `nothing expires by age while the time is unknown`() throws {
    let (_, log, clock, _) = try prepared(Retention(bytes: 1_000, age: 10 * Self.second))
    clock.advance(1_000 * Self.second)
    let bySize = try #require(
      try log.retentionTarget(Retention(bytes: 500), now: nil, reach: .disk))
    #expect(bySize.cause == .bytes)
    #expect(try log.retentionTarget(Retention(age: 1), now: nil, reach: .disk) == nil)
    while let step = try log.applyRetention(now: nil) { #expect(step.cause == .bytes) }
    #expect(log.offsets.count > 4)
    let byAge = try #require(
      try log.retentionTarget(Retention(age: 1), now: clock.now, reach: .disk))
    #expect(byAge.cause == .age && byAge.offset == 22)
  }

  @Test func `records stamped by a clock that was behind expire by the age of their file`() throws {
    let (clock, wall, disk) = (TestClock(), TestClock(), SimulatedDisk())
    wall.advance(1_000 * Self.second)
    disk.clock = { wall.now }
    let log = try SimulatedLog("/log", disk: disk, options: .small(clock, entries: 4))
    for _ in 0..<22 {
      clock.advance(Self.second)
      wall.advance(Self.second)
      _ = try log.append([Record(value: [1])])
    }
    try log.close()
    // The next process has a clock that is right.
    let again = try SimulatedLog("/log", disk: disk, options: .small(wall, entries: 4))
    let retention = Retention(age: 30 * Self.second)
    #expect(try again.applyRetention(by: retention, now: wall.now) == nil)
    wall.advance(31 * Self.second)
    while try again.applyRetention(by: retention, now: wall.now) != nil {}
    #expect(again.offsets == 22..<22)
  }

  @Test func `restored records keep their age`() throws {
    let (disk, log, clock, options) = try prepared(Retention())
    disk.clock = { clock.now }
    clock.advance(100 * Self.second)
    _ = try disk.restore(try log.backup(), to: "/copy", options)
    let copy = try SimulatedLog("/copy", disk: disk, options: options)
    while try copy.applyRetention(by: Retention(age: 60 * Self.second), now: clock.now) != nil {}
    #expect(copy.offsets == 22..<22)
  }

  /// A log whose entries were stamped by a clock that was one year ahead. The disk's clock is
  /// right.
  private func fromTheFuture(
    records: Int, disk: SimulatedDisk = SimulatedDisk()
  ) throws -> (SimulatedLog, TestClock) {
    let clock = TestClock()
    clock.advance(1_000 * Self.second)
    disk.clock = { clock.now }
    var options = CommitLog.Options.small(clock, entries: 4)
    options.clock = { clock.now + 31_536_000 * Self.second }
    let log = try SimulatedLog("/log", disk: disk, options: options)
    for number in 0..<records {
      clock.advance(Self.second)
      _ = try log.append([Record(value: Array("value \(number)".utf8))])
    }
    return (log, clock)
  }

  @Test func `records stamped by a clock that was ahead expire by their segment's last write`()
    throws
  {
    let (log, clock) = try fromTheFuture(records: 22)
    let retention = Retention(age: 10 * Self.second)
    func apply() throws -> [Range<UInt64>] {
      var removed: [Range<UInt64>] = []
      while let step = try log.applyRetention(by: retention, now: clock.now) {
        removed.append(step.removed)
      }
      return removed
    }
    // Written at seconds 1 to 22, four records in each segment. The next write closes a segment.
    #expect(try apply() == [0..<4, 4..<8])
    clock.advance(3 * Self.second)
    #expect(try apply() == [8..<12])
    clock.advance(30 * Self.second)
    _ = try apply()
    clock.advance(11 * Self.second)
    _ = try apply()
    #expect(log.offsets == 22..<22)
  }

  @Test func `a log with future timestamps and few writes shrinks, too`() throws {
    let (log, clock) = try fromTheFuture(records: 1)
    let retention = Retention(age: 10 * Self.second)
    for second in 0..<200 {
      clock.advance(Self.second)
      if second % 5 == 0 { _ = try log.append([Record(value: [1])]) }
      while try log.applyRetention(by: retention, now: clock.now) != nil {}
      #expect(log.offsets.count <= 7, "second \(second)")
      #expect(log.segmentCount <= 4)
    }
    #expect(log.offsets.upperBound == 41 && log.offsets.count >= 2)
  }

  @Test func `a reader below the new start gets an error that names it, and others continue`()
    throws
  {
    let (_, log, _, _) = try prepared(Retention(bytes: 1))
    let below = LogReader(log, reach: .disk)
    var behind = LogCursor(nextOffset: 0)
    var ahead = LogCursor(nextOffset: 21)
    let follower = LogReader(log, reach: .disk)
    _ = try below.read(&behind, limit: .max, maxRecords: 1, maxBytes: 1) { _ in }
    _ = try follower.read(&ahead, limit: .max, maxRecords: 1, maxBytes: 1) { _ in }
    _ = try apply(log)
    #expect(log.offsets == 20..<22)
    #expect(throws: CommitLogError.offsetTruncated(offset: 1, start: 20)) {
      _ = try below.read(&behind, limit: .max, maxRecords: 1, maxBytes: 1) { _ in }
    }
    _ = try log.append([Record(value: [1])])
    var found: [UInt64] = []
    _ = try follower.read(&ahead, limit: .max, maxRecords: 9, maxBytes: 900) {
      found.append($0.firstOffset)
    }
    #expect(found == [22])
  }

  @Test func `retention frees space on a full disk, and writes continue`() throws {
    let (disk, log, clock, _) = try prepared(Retention(bytes: 500))
    disk.faults.capacity = disk.state.withLock { $0.used }
    var error: CommitLogError?
    for _ in 0..<20 where error == nil {
      do throws(CommitLogError) {
        _ = try log.append([Record(value: [1])])
      } catch let refusal {
        error = refusal
      }
    }
    guard case .diskFull = error else {
      Issue.record("\(String(describing: error))")
      return
    }
    let end = log.offsets.upperBound
    clock.advance(Self.second)
    #expect(try apply(log).isEmpty == false)
    #expect(try log.append([Record(value: [2])]) == end..<end + 1)
  }

  @Test func `rule 40: a power cut during retention leaves a valid start and all records after it`()
    throws
  {
    let (whole, wholeLog, _, _) = try prepared(Retention(bytes: 300))
    let before = whole.calls
    _ = try apply(wholeLog)
    let count = whole.calls - before
    #expect(count > 20)
    let kept = try wholeLog.allRecords()
    for call in 0..<count {
      for fate in CrashFate.allCases {
        let (disk, log, _, options) = try prepared(Retention(bytes: 300))
        let all = try log.allRecords()
        disk.faults.powerOffAfter = disk.calls + call
        #expect(throws: CommitLogError.self) { _ = try apply(log) }
        var random = SeededRandom(seed: UInt64(call))
        let copy = disk.afterPowerCut(fate, &random)
        let reopened = try SimulatedLog("/log", disk: copy, options: options)
        let start = reopened.offsets.lowerBound
        #expect(start % 4 == 0 && start <= kept[0].offset, "call \(call), \(fate)")
        #expect(try reopened.allRecords() == all.filter { $0.offset >= start })
        #expect(copy.paths(ending: ".store").count == copy.paths(ending: ".index").count)
        _ = try apply(reopened)
        #expect(try reopened.allRecords() == kept, "call \(call), \(fate)")
      }
    }
  }

  @Test func `after EIO during retention a log takes no writes, and no kept record is lost`() throws
  {
    var call = 0
    while true {
      call += 1
      let (disk, log, _, options) = try prepared(Retention(bytes: 300))
      let all = try log.allRecords()
      disk.faults.failingCall = disk.calls + call
      do throws(CommitLogError) {
        while try log.applyRetention() != nil {}
        break
      } catch {
        guard case .io(let file, _, 5) = error else {
          Issue.record("call \(call): \(error)")
          return
        }
        #expect(file.hasPrefix("/log"))
      }
      let refused = #expect(throws: CommitLogError.self) {
        _ = try log.append([Record(value: [1])])
      }
      guard case .poisoned = refused else {
        Issue.record("call \(call): \(String(describing: refused))")
        return
      }
      for fate in CrashFate.allCases {
        var random = SeededRandom(seed: UInt64(call))
        let copy = disk.afterPowerCut(fate, &random)
        let reopened = try SimulatedLog("/log", disk: copy, options: options)
        let start = reopened.offsets.lowerBound
        #expect(start <= 20, "call \(call), \(fate)")
        #expect(try reopened.allRecords() == all.filter { $0.offset >= start })
      }
    }
    #expect(call > 20)
  }

  @Test func `a repaired entry does not delay the expiry of old records`() throws {
    let second: UInt64 = 1_000_000_000
    let clock = TestClock()
    clock.advance(1_000 * second)
    let disk = SimulatedDisk()
    disk.clock = { clock.now }
    let log = try SimulatedLog("/log", disk: disk, options: .small(clock, entries: 4))
    let other = try SimulatedLog("/log", disk: SimulatedDisk(), options: .small(clock, entries: 4))
    for _ in 0..<22 {
      clock.advance(second)
      for log in [log, other] { _ = try log.append([Record(value: [1, 2, 3, 4, 5, 6, 7, 8])]) }
    }
    clock.advance(100 * second)
    let name = try #require(try disk.names(in: log.folder).first { $0.hasSuffix(".store") })
    var bytes = disk.bytes(of: log.folder + "/" + name)
    bytes[150] ^= 1
    disk.setBytes(bytes, of: log.folder + "/" + name)
    let fault = try #require(try log.faults(inFile: log.folder + "/" + name).first)
    let frames = try other.frames(from: fault.index, through: fault.index, maxBytes: 1 << 20)
    #expect(try log.repair(fault, frames) == 1)
    while try log.applyRetention(by: Retention(age: 60 * second), now: clock.now) != nil {}
    #expect(log.offsets == 22..<22)
  }
}
