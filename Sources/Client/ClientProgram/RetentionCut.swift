package import DistlogClient

/// The records that new settings of a log remove.
package struct RetentionCut: Equatable, Sendable {
  package let removed: Range<UInt64>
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

  package init(_ preview: LogPreview) {
    removed = (0..<preview.start).clamped(to: preview.log.offsets)
    gaps = preview.gaps
  }

  package var records: Int { max(0, removed.count - Int(clamping: gaps)) }
  package var text: String { RecordsText.format(removed, gaps: gaps) }
}
