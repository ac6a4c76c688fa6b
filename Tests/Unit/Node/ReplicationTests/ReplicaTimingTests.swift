import Testing

@testable import Replication

struct ReplicaTimingTests {
  private static let microsecond: UInt64 = 1_000
  private static let millisecond: UInt64 = 1_000_000

  @Test func `the first write starts at once`() {
    #expect(ReplicaTiming().start(queued: 1, now: 5) == nil)
  }

  @Test func `a single client never waits`() {
    var timing = ReplicaTiming()
    timing.wrote(1, took: 4 * Self.millisecond, queued: 0, now: 10 * Self.millisecond)
    #expect(timing.start(queued: 1, now: 10 * Self.millisecond + 1) == nil)
  }

  @Test func `the next write waits for clients that were just answered, for a limited time`() {
    var timing = ReplicaTiming()
    timing.wrote(100, took: Self.millisecond, queued: 0, now: 10 * Self.millisecond)
    let latest = 14 * Self.millisecond
    #expect(timing.start(queued: 99, now: latest - 1) == latest)
    #expect(timing.start(queued: 100, now: 10 * Self.millisecond + 1) == nil)
    #expect(timing.start(queued: 1, now: latest) == nil)
  }

  @Test func `after a slow write, the next one is delayed by at most ten milliseconds`() {
    var timing = ReplicaTiming()
    timing.wrote(2, took: 100 * Self.millisecond, queued: 0, now: 0)
    #expect(timing.start(queued: 1, now: 0) == 10 * Self.millisecond)
  }

  @Test func `after a fast write, the next one is not delayed`() {
    var timing = ReplicaTiming()
    timing.wrote(100, took: 40_000, queued: 0, now: 7)
    #expect(timing.start(queued: 1, now: 7) == nil)
  }

  /// Simulates writes of one millisecond. Requests arrive at the times `first`, and again
  /// `comesBack` nanoseconds after each answer. Returns for each write its number of requests, and
  /// for how long it was delayed while the disk was free.
  private func run(
    first: [UInt64], comesBack: UInt64?, writes: Int
  ) -> [(count: Int, waited: UInt64)] {
    var timing = ReplicaTiming()
    var arrivals = first.sorted()
    var queued = 0
    var now: UInt64 = 0
    var done: [(count: Int, waited: UInt64)] = []
    func arrive() {
      let here = arrivals.prefix { $0 <= now }.count
      arrivals.removeFirst(here)
      queued += here
    }
    while done.count < writes {
      arrive()
      let free = now
      while queued == 0 || timing.start(queued: queued, now: now) != nil {
        guard let next = arrivals.first else { break }
        let start = queued == 0 ? nil : timing.start(queued: queued, now: now)
        now = min(next, start ?? next)
        arrive()
      }
      guard queued > 0 else { return done }
      let count = queued
      done.append((count, now - free))
      queued = 0
      now += Self.millisecond
      arrive()
      timing.wrote(count, took: Self.millisecond, queued: queued, now: now)
      if let comesBack {
        // Clients are answered one after the other.
        arrivals += (1...count).map { now + comesBack + UInt64($0) * 20 * Self.microsecond }
        arrivals.sort()
      }
    }
    return done
  }

  @Test(arguments: [2, 16, 100, 256])
  func `clients that start at different times soon share each write`(callers: Int) {
    let first = (0..<callers).map { UInt64($0) * 3 * Self.millisecond / UInt64(callers) }
    let writes = run(first: first, comesBack: 100 * Self.microsecond, writes: 100)
    #expect(writes.suffix(60).allSatisfy { $0.count == callers }, "\(writes.map(\.count))")
  }

  @Test(arguments: [300, 100, 40, 10])
  func `writes are rarely delayed if requests do not depend on earlier answers`(every: UInt64) {
    let first = (0..<200_000 / every).map { UInt64($0) * every * Self.microsecond }
    let writes = run(first: first, comesBack: nil, writes: 100)
    let waited = writes.count { $0.waited > every * Self.microsecond }
    #expect(waited <= writes.count / 16 + 2, "\(waited) of \(writes.count)")
  }
}
