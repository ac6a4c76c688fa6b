/// When a log time alone shows that a record has expired.
///
/// A record expires as soon as both its log time and this server's own observation say that it is too old. The second can take
/// much longer: a file has one time for all its entries, and a server that catches up sees old entries for the first time.
/// So a little later, the log time is enough, unless it was in doubt (`ReplicatedState.doubtedUntil`). That bounds the lag
/// at 45 seconds, or at 30 seconds and a 32nd of the limit.
package enum TrustedStamps {
  /// By how many nanoseconds a log time may be too early without being in doubt.
  package static let tolerance: UInt64 = 10_000_000_000
  /// The result moves in steps, so that the default log's start does not need an entry each second.
  private static let leastStep: UInt64 = 15_000_000_000

  /// Records with an earlier log time have expired; 0 if no log time shows that.
  /// - Parameter age: the limit; 0 for none.
  static func oldestTime(forAge age: UInt64, at now: UInt64?, doubtedUntil: UInt64) -> UInt64 {
    guard age > 0, doubtedUntil > 0, let now, now > age else { return 0 }
    let exact: UInt64 = now - age - min(now - age, 3 * tolerance)
    let oldest: UInt64 = exact - exact % max(leastStep, age / 32)
    return doubtedUntil < oldest ? oldest : 0
  }
}
