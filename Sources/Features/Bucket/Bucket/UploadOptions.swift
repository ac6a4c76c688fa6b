/// The configuration of an `Uploader`. Times are in nanoseconds.
package struct UploadOptions: Sendable {
  /// Between restore points.
  package var interval: UInt64
  /// How long replaced restore points stay.
  package var keep: UInt64
  package var garbageInterval: UInt64
  /// How much the `Audit` may download, and the time between its readings.
  package var checkedBytesPerDay: UInt64 = 0
  package var readingInterval: UInt64
  /// The pause after a failure. It doubles with each further one, up to 64 times this or `interval`.
  package var retryDelay: UInt64 = 250_000_000
  /// The most that an object has before compression, unless one entry is larger.
  package var objectBytes: UInt64 = 64 << 20
  /// A backlog is committed in portions of this size.
  package var roundBytes: UInt64 = 512 << 20

  package init(interval: UInt64, keep: UInt64) {
    (self.interval, self.keep) = (interval, keep)
    garbageInterval = min(3_600_000_000_000, max(interval, keep / 4))
    readingInterval = 12 * min(interval, 300_000_000_000)
  }

  func pause(afterFailures count: Int) -> UInt64 { pause(doublings: min(count - 1, 6)) }

  /// Without the limit of 64 times, for rounds that leave objects behind.
  func pause(doublings: Int) -> UInt64 {
    min(retryDelay << min(doublings, 20), max(retryDelay, interval))
  }
}
