/// A segment or a pack, as the planner sees it.
package struct LogFile: Equatable, Sendable {
  package enum Kind: Sendable {
    case openSegment
    case segment
    /// A segment that has become a pack without a copy.
    case linkedSegment
    /// A pack of the format without compression.
    case unsortedPack
    case sortedPack
  }

  /// The size that a pack of a file's live records would have, without its header.
  package enum Live: Equatable, Sendable {
    case counted(UInt64)
    /// Good enough to rule a copy out, but not to plan one.
    case estimated(UInt64)

    package var bytes: UInt64 {
      switch self {
      case .counted(let bytes), .estimated(let bytes): bytes
      }
    }
  }

  package static let packHeaderBytes: UInt64 = 128

  package let kind: Kind
  package let indexes: ClosedRange<UInt64>
  /// The size of the file; for a pack, without its header.
  package let bytes: UInt64
  /// The size that it would have without compression.
  package let rawBytes: UInt64
  package var live: Live = .estimated(0)
  /// Whether compaction has removed records of a log that this pack has.
  package var isCompacted: Bool = false
  /// The file has no record that was dead as of this entry.
  package var sweptIndex: UInt64 = .max
  /// The size that a sweep has found its copy to have; 0 if that is unknown.
  package var sweptBytes: UInt64 = 0

  package init(_ kind: Kind, _ indexes: ClosedRange<UInt64>, bytes: UInt64, rawBytes: UInt64? = nil)
  {
    (self.kind, self.indexes, self.bytes, self.rawBytes) = (kind, indexes, bytes, rawBytes ?? bytes)
  }

  package var first: UInt64 { indexes.lowerBound }
  package var last: UInt64 { indexes.upperBound }
  package var isPack: Bool { kind != .segment && kind != .openSegment }

  /// The `bytes` of a pack that takes as much space as this file.
  package var packBytes: UInt64 { isPack ? bytes : bytes.less(Self.packHeaderBytes) }

  /// The most that is live if one part in so many is dead.
  package func mostLive(deadOneIn divisor: UInt64) -> UInt64 {
    packBytes.less(max(1, packBytes / divisor))
  }
}

extension UInt64 {
  /// The difference, or 0 if `other` is larger.
  func less(_ other: UInt64) -> UInt64 { self - Swift.min(self, other) }
}
