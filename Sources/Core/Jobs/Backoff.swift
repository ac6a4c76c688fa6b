/// The pauses between the attempts of a job.
package enum Backoff {
  /// With the default settings, all pauses add up to about a day.
  private static let longestMs: UInt64 = 4 * 3_600_000

  /// In nanoseconds. It doubles with each failure, and varies by a quarter, so that jobs that have failed together come apart.
  /// - Parameter failures: counts from 1.
  package static func pause(after failures: UInt32, of offset: UInt64, firstMs: UInt32) -> UInt64 {
    let doubled = UInt64(firstMs) << min(max(1, failures) - 1, 30)
    let usual: UInt64 = min(doubled, max(longestMs, UInt64(firstMs)))
    let mixed: UInt64 = (offset &* 31 &+ UInt64(failures)) &* 0x9E37_79B9_7F4A_7C15
    return usual * (750_000 + (mixed >> 32) % 500_000)
  }
}
