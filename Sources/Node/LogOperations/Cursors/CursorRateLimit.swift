import CommitLog
import Synchronization

/// Limits the bytes that each client's changes of cursors add to the log, with a token bucket. They share the log with the
/// records. A change waits here before it is queued, so it delays no other client, and its rights are checked afterwards.
package final class CursorRateLimit: Sendable {
  /// 250 kB a second.
  private static let timePerByte = Duration.microseconds(4)
  /// Size of a bucket, as the time in which it fills.
  private static let burst = Duration.seconds(4)
  /// Approximate bytes of a change in an entry, without name and metadata.
  private static let changeBytes = 16

  private struct Bucket {
    var fullAt: ContinuousClock.Instant
    /// The entry of the last change. Changes in the same entry share its header.
    var entry: UInt64?
  }

  /// By subject. Full buckets are removed when another one is added.
  private let buckets = Mutex<[String: Bucket]>([:])
  private let limit: String
  private let reports: LimitReports

  /// - Parameter changes: what is limited, for operators.
  package init(of changes: String, _ reports: LimitReports) {
    (limit, self.reports) = ("250 kB a second of \(changes)", reports)
  }

  /// Returns when the client may make its next change, or the task is cancelled.
  package func wait(_ subject: String) async {
    guard let fullAt = buckets.withLock({ $0[subject]?.fullAt }), fullAt - Self.burst > .now
    else { return }
    reports.note(limit, reachedBy: subject)
    try? await Task.sleep(until: fullAt - Self.burst)
  }

  /// Counts a change with `textBytes` of name and metadata. `entry` is the index of its entry, if that is known.
  package func count(_ subject: String, textBytes: Int, entry: UInt64?, times: Int = 1) {
    let now = ContinuousClock.now
    buckets.withLock { buckets in
      let before = buckets[subject]
      if before == nil { buckets = buckets.filter { $0.value.fullAt > now } }
      let header = entry != nil && entry == before?.entry ? 0 : FrameHeader.size
      let cost = Self.timePerByte * (header + times * (Self.changeBytes + textBytes))
      buckets[subject] = Bucket(fullAt: max(before?.fullAt ?? now, now) + cost, entry: entry)
    }
  }
}
