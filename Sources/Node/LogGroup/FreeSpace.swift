package import CommitLog

/// A free-space threshold: a share of the disk, within bounds.
package struct DiskMark: Sendable {
  /// Share of the disk, 0...1.
  package var share: Double
  /// The share counts up to this size.
  package var maxBytes: UInt64
  /// The threshold is at least so many segments of this size.
  fileprivate var minimum: (segments: UInt64, segmentBytes: UInt64) = (0, 0)

  package init(share: Double, maxBytes: UInt64) {
    self.share = share
    self.maxBytes = maxBytes
  }

  package func bytes(of total: UInt64) -> UInt64 {
    // Most of a disk stays usable even if it holds only a few segments.
    let segment = min(minimum.segmentBytes, total / 8)
    return max(min(maxBytes, UInt64(Double(total) * share)), minimum.segments * segment)
  }

  /// The free space at which the level below this threshold ends: a quarter more, so that it does not change back and forth.
  func bytesToLeave(of total: UInt64) -> UInt64 { bytes(of: total) + bytes(of: total) / 4 }
}

/// Free-space thresholds of a data folder's disk (rule 39). Below `full`, a server rejects records, so that space
/// remains for votes, membership changes and moves of the log's start.
package struct FreeSpace: Sendable {
  package enum Level: Int, Sendable, Comparable {
    case full, low, enough

    package static func < (left: Level, right: Level) -> Bool { left.rawValue < right.rawValue }
  }

  package var low = DiskMark(share: 0.1, maxBytes: 10 << 30)
  package var full = DiskMark(share: 0.03, maxBytes: 2 << 30)

  package init() {}

  /// The defaults of a server that packs, which copies up to a segment before it frees any space. The second segment is for the
  /// pack's own data, and for writes that pass the threshold.
  package init(packingSegmentsOf segmentBytes: Int) {
    low.minimum = (3, UInt64(segmentBytes))
    full.minimum = (2, UInt64(segmentBytes))
  }

  /// The level for this free space.
  package func level(_ space: DiskSpace, before: Level) -> Level {
    guard space.total > 0 else { return .enough }
    func isBelow(_ mark: DiskMark, _ was: Bool) -> Bool {
      space.free < (was ? mark.bytesToLeave(of: space.total) : mark.bytes(of: space.total))
    }
    if isBelow(full, before == .full) { return .full }
    return isBelow(low, before <= .low) ? .low : .enough
  }
}
