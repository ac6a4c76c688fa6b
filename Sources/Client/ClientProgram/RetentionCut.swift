package import DistlogClient

/// The records that new settings of a log remove.
package struct RetentionCut: Equatable, Sendable {
  package let removed: Range<UInt64>
  /// Whether fewer records may be removed, because the server cannot preview settings.
  package let isEstimate: Bool
  /// How many of those offsets have no record.
  private let gaps: UInt64

  /// Whether these options set a limit or compaction, or end the protection by cursors. Without compaction, a log inherits the
  /// servers' limits.
  package static func mayRemove(_ options: LogOptions) -> Bool {
    options.retainsForCursors == false || options.compacts != nil || options.compactAfter != nil
      || options.tombstoneRetention != nil
      || [options.retentionBytes, options.retentionMilliseconds, options.retentionRecords]
        .contains { $0 ?? 0 > 0 }
  }

  /// - Parameters:
  ///   - start: the leader's preview. Without one, all records count that a stricter limit can reach.
  ///   - now: nanoseconds since 1970.
  package init(
    _ log: LogDescription, _ options: LogOptions, start: UInt64?, gaps: UInt64 = 0, now: UInt64
  ) {
    let end = start ?? Self.latestStart(log, options, now: now)
    removed = (0..<end).clamped(to: log.offsets)
    isEstimate = start == nil && !removed.isEmpty
    self.gaps = gaps
  }

  package var records: Int { max(0, removed.count - Int(clamping: gaps)) }
  package var text: String {
    (isEstimate ? "at most " : "") + RecordsText.format(removed, gaps: gaps)
  }

  private static func latestStart(
    _ log: LogDescription, _ options: LogOptions, now: UInt64
  ) -> UInt64 {
    let endsHold = log.retainsForCursors && options.retainsForCursors == false
    func stricter(_ new: Int64?, than old: Int64) -> UInt64 {
      let new = new ?? old
      return new > 0 && (old <= 0 || new < old || endsHold) ? UInt64(new) : .max
    }
    let (end, age) = (log.offsets.upperBound, (now - min(now, log.firstTimestamp)) / 1_000_000)
    guard log.bytes <= stricter(options.retentionBytes, than: log.retentionBytes),
      age <= stricter(options.retentionMilliseconds, than: log.retentionMilliseconds)
    else { return end }
    return end - min(end, stricter(options.retentionRecords, than: log.retentionRecords))
  }
}
