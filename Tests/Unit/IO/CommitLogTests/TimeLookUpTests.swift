@testable import SimulatedDisk
import CommitLog
import Testing

/// The timestamps of all records that were ever appended, for linear scans.
private struct TimeHistory {
  struct Batch {
    var base: UInt64
    var times: [UInt64]
    var logTime: UInt64
    /// The highest timestamp so far, also of removed records.
    var maximum: UInt64
    var next: UInt64 { base + UInt64(times.count) }
  }

  var batches: [Batch] = []
  var start: UInt64 = 0
  /// The `maximum` of each batch, in an array of its own that can be scanned fast.
  private var maxima: [UInt64] = []
  private var logTimes: [UInt64] = []

  mutating func append(_ times: [UInt64], base: UInt64, logTime: UInt64) {
    let maximum = times.reduce(batches.last?.maximum ?? 0, max)
    batches.append(Batch(base: base, times: times, logTime: logTime, maximum: maximum))
    maxima.append(maximum)
    logTimes.append(logTime)
  }

  /// The first batch with kept records for which `times` reaches `time`.
  private func batch(in times: [UInt64], at time: UInt64) -> Batch? {
    var place = 0
    while place < times.count {
      if times[place] >= time, batches[place].next > start { return batches[place] }
      place += 1
    }
    return nil
  }

  /// The first record at which the highest timestamp so far reaches `time`.
  func offset(at time: UInt64) -> UInt64? {
    guard let batch = batch(in: maxima, at: time) else { return nil }
    for (place, own) in batch.times.enumerated() {
      let offset = batch.base + UInt64(place)
      if offset >= start, own >= time { return offset }
    }
    return start
  }

  func offset(atLogTime time: UInt64) -> UInt64? {
    batch(in: logTimes, at: time).map { max($0.base, start) }
  }

  func time(of offset: UInt64) -> UInt64? {
    batches.first { $0.next > offset }.map { $0.times[Int(offset - $0.base)] }
  }
}

/// Lookups by time, compared with a linear scan.
@Suite struct TimeLookUpTests {
  private static let seed: UInt64 = 1_209

  /// A log of many segments. The clients' timestamps are in no order, and are before and after the
  /// log's own time.
  private func prepared(
    _ random: inout SeededRandom
  ) throws -> (SimulatedLog, TimeHistory, CommitLog.Options) {
    let clock = TestClock()
    let options = CommitLog.Options.small(clock)
    let log = try SimulatedLog("/log", disk: SimulatedDisk(), options: options)
    var history = TimeHistory()
    for _ in 0..<400 {
      // Sometimes several batches have the same time.
      clock.advance(UInt64(random.below(4) == 0 ? 0 : random.below(60)))
      let records = (0..<1 + random.below(4)).map { _ in
        let told = Int(clock.now) - 500 + random.below(700)
        return Record(value: [7], timestamp: random.below(2) == 0 ? UInt64(told) : 0)
      }
      let offsets = try log.append(records)
      history.append(
        records.map { $0.timestamp == 0 ? clock.now : $0.timestamp }, base: offsets.lowerBound,
        logTime: clock.now)
    }
    return (log, history, options)
  }

  /// Compares lookups at `count` random times, and one nanosecond before and after each.
  private func compare(
    _ log: SimulatedLog, _ history: TimeHistory, count: Int, _ random: inout SeededRandom
  ) throws {
    let first = max(601, history.batches[0].times[0]) - 600
    let last = (history.batches.last?.maximum ?? 0) + 600
    for _ in 0..<count {
      let batch = history.batches[random.below(history.batches.count)]
      let time =
        switch random.below(3) {
        case 0: batch.times[random.below(batch.times.count)]
        case 1: batch.logTime
        default: first + UInt64(random.below(Int(last - first)))
        }
      for time in time - 1...time + 1 {
        let expected = history.offset(at: time)
        let found = try log.offset(at: time)
        let isRight =
          found?.offset == expected && found?.timestamp == expected.flatMap(history.time)
        // Reports only failures, because 60,000 expectations are slow.
        if !isRight {
          Issue.record("time \(time), seed \(Self.seed): \(String(describing: found))")
        }
        let byLogTime = try log.offset(atLogTime: time)
        if byLogTime != history.offset(atLogTime: time) {
          Issue.record("log time \(time), seed \(Self.seed): \(String(describing: byLogTime))")
        }
      }
    }
  }

  @Test func `lookups at, before and after 10,000 random times give the same as a linear scan`()
    throws
  {
    var random = SeededRandom(seed: Self.seed)
    let (log, whole, _) = try prepared(&random)
    #expect(log.segmentCount > 20)
    try compare(log, whole, count: 10_000, &random)
    #expect(try log.offset(at: 0)?.offset == 0 && log.offset(at: .max) == nil)
  }

  @Test func `lookups also equal a linear scan after truncation, restore and restart`() throws {
    var random = SeededRandom(seed: Self.seed + 1)
    var (log, history, options) = try prepared(&random)
    let end = log.offsets.upperBound
    for round in 1...5 as ClosedRange<UInt64> {
      // The new start is often inside a batch.
      history.start = end / 6 * round + UInt64(random.below(3))
      try log.truncatePrefix(before: history.start)
      try compare(log, history, count: 100, &random)
      let disk = SimulatedDisk()
      _ = try disk.restore(try log.backup(), to: "/copy", options)
      let copy = try SimulatedLog("/copy", disk: disk, options: options)
      #expect(copy.offsets == log.offsets)
      try compare(copy, history, count: 100, &random)
      try copy.close()
      log = try SimulatedLog("/copy", disk: disk, options: options)
      try compare(log, history, count: 60, &random)
    }
    #expect(log.segmentCount > 3)
  }

  @Test func `a lookup that is limited to committed records never returns an uncommitted one`()
    throws
  {
    let clock = TestClock()
    let log = try SimulatedLog("/log", disk: SimulatedDisk(), options: .small(clock))
    for time in [100, 200, 150, 300, 400] as [UInt64] {
      _ = try log.append([Record(value: [1], timestamp: time)])
    }
    for end in 0...5 as ClosedRange<UInt64> {
      for time in [50, 100, 180, 200, 250, 300, 400, 401] as [UInt64] {
        let all = try log.offset(at: time)?.offset
        let found = try log.offset(at: time, below: end, reach: .disk)?.offset
        #expect(found == all.flatMap { $0 < end ? $0 : nil }, "\(time) below \(end)")
      }
    }
  }

  @Test
  func `after a truncation, lookups do not depend on whether removed records are still on disk`()
    throws
  {
    let clock = TestClock()
    var options = CommitLog.Options.small(clock)
    options.segmentBytes = 64 << 10
    let log = try SimulatedLog("/log", disk: SimulatedDisk(), options: options)
    _ = try log.append([Record(value: [1], timestamp: 900)])
    _ = try log.append([100, 200, 950, 300].map { Record(value: [1], timestamp: $0) })
    _ = try log.append([Record(value: [1], timestamp: 2_000)])
    try log.truncatePrefix(before: 2)
    let disk = SimulatedDisk()
    _ = try disk.restore(try log.backup(), to: "/copy", options)
    let copy = try SimulatedLog("/copy", disk: disk, options: options)
    for log in [log, copy] {
      // Removed records had reached 900. In the first batch that is kept, offset 3 does, too.
      #expect(try log.offset(at: 900)?.offset == 3)
      #expect(try log.offset(at: 950)?.offset == 3)
      #expect(try log.offset(at: 951)?.offset == 5)
      #expect(try log.offset(at: 2_001) == nil)
    }
    try copy.truncatePrefix(before: 4)
    // No kept record of the first batch reaches 900 any more, so the log's start is returned.
    #expect(try copy.offset(at: 900)?.offset == 4)
  }
}
