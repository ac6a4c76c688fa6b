import Glibc

/// Free and used bytes on the disk that holds a folder.
package struct DiskSpace: Sendable {
  package var free: UInt64 = 0
  package var used: UInt64 = 0
  package var total: UInt64 { free + used }

  package init(free: UInt64, used: UInt64) {
    self.free = free
    self.used = used
  }

  /// Asks the system for the free and used space. Both are 0 if the system does not report them.
  package init(_ folder: String) {
    var status = statvfs()
    guard statvfs(folder, &status) == 0 else { return }
    let unit = UInt64(status.f_frsize)
    free = UInt64(status.f_bavail) * unit
    used = UInt64(status.f_blocks - status.f_bfree) * unit
  }
}

/// A free-space threshold: a share of the disk, up to a maximum number of bytes.
package struct DiskMark: Sendable {
  /// Share of the disk, 0...1.
  package var share: Double
  /// Maximum of the free-space threshold in bytes, however large the disk is.
  package var maxBytes: UInt64
  /// A minimum, which overrides both of the above: so many bytes, or this share of the disk if that is less.
  fileprivate var least: (bytes: UInt64, share: Double) = (0, 0)

  package init(share: Double, maxBytes: UInt64) {
    self.share = share
    self.maxBytes = maxBytes
  }

  package func bytes(of total: UInt64) -> UInt64 {
    let usual = min(maxBytes, UInt64(Double(total) * share))
    return max(usual, min(least.bytes, UInt64(Double(total) * least.share)))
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

  /// The defaults of a server that packs. It has to copy the live records of a segment before it can free any space.
  package init(packingSegmentsOf segmentBytes: Int) {
    low.least = (3 * UInt64(segmentBytes), 0.375)
    full.least = (2 * UInt64(segmentBytes), 0.25)
  }

  /// The level for this free space. To leave `full` or `low`, the free space must exceed the threshold by a quarter, so
  /// that the level does not change back and forth.
  package func level(_ space: DiskSpace, before: Level) -> Level {
    guard space.total > 0 else { return .enough }
    func isBelow(_ mark: DiskMark, _ was: Bool) -> Bool {
      let bytes = mark.bytes(of: space.total)
      return space.free < (was ? bytes + bytes / 4 : bytes)
    }
    if isBelow(full, before == .full) { return .full }
    return isBelow(low, before <= .low) ? .low : .enough
  }
}
