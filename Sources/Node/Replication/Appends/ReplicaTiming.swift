/// Group commit timing: decides when the next disk write starts, so that one fsync serves as many requests as possible.
/// A write costs the servers as much as dozens of requests.
///
/// Many clients wait for each answer before they send their next request. Then one write for all of them is best. If a
/// write started at once, it would take only the first requests, and the others would wait for the write after it. So
/// the next write is delayed until the clients that were just answered have sent their next requests. If many requests
/// arrive even during a write, the clients do not wait for answers, and there is no delay.
///
/// All times are in nanoseconds of a monotonic clock, passed in by the caller.
package struct ReplicaTiming {
  /// With this many queued requests, a write starts without waiting for more.
  private static let enough = 512
  /// Estimated time to answer one client and to receive its next request, in nanoseconds.
  private static let turnaround: UInt64 = 30_000
  private static let maxWait: UInt64 = 10_000_000
  /// After a write that took less than this, in nanoseconds, the next one is not delayed.
  private static let quick: UInt64 = 50_000
  /// After two of every `trial` writes, the next one is delayed even if clients seem not to wait for answers: they may
  /// be two groups that take turns. Two delays in a row bring such groups together.
  private static let trial = 32

  /// Number of queued requests at which the next write starts at once.
  private var expected = 0
  private var waitsUntil: UInt64 = 0
  private var lastDone: UInt64 = 0
  private var writes = 0

  package init() {}

  /// Records the end of a write of `count` requests that took `nanoseconds`. `queued` requests are waiting now.
  package mutating func wrote(_ count: Int, took nanoseconds: UInt64, queued: Int, now: UInt64) {
    let cycle = max(nanoseconds, now - lastDone)
    lastDone = now
    writes &+= 1
    expected = min(queued + count, Self.enough)
    // True if requests arrived at less than half the average rate during the write: most clients waited for answers.
    let allWaited = 2 * Double(queued) * Double(cycle) < Double(count) * Double(nanoseconds)
    let mayWait = allWaited || writes % Self.trial >= Self.trial - 2
    let wait =
      mayWait && nanoseconds >= Self.quick
      ? min(nanoseconds + UInt64(expected) * Self.turnaround, Self.maxWait) : 0
    waitsUntil = now + wait
  }

  /// Time at which to write the `queued` requests; nil: now.
  package func start(queued: Int, now: UInt64) -> UInt64? {
    queued >= expected || now >= waitsUntil ? nil : waitsUntil
  }
}
