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
  /// rest of the reserve, and for commands.
  package init(packingSegmentsOf segmentBytes: Int) {
    low.minimum = (3, UInt64(segmentBytes))
    full.minimum = (2, UInt64(segmentBytes))
  }
}
