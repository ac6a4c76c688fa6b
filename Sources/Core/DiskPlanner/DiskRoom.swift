/// Answers whether a disk has room for a pack, a checkpoint or a snapshot.
///
/// *Unused* space is what the file system still gives out. *Free* space, which status and thresholds count, adds what the
/// server has taken ahead: the reserve, and the end of the open segment.
package struct DiskRoom: Sendable {
  package enum Need: Sendable {
    /// A pack that is known to be smaller than the file that it replaces. It may use the reserve.
    case smallerPack(UInt64)
    /// A pack that may free nothing. It leaves the reserve alone, and half of the unused space to appends.
    case optionalPack(UInt64)
    /// A pack that the bucket has, too. Space must not become low by it.
    case evictablePack(UInt64)
    /// A checkpoint that only shortens the next start. It must not keep records out.
    case optionalCheckpoint(UInt64)
    /// A checkpoint or snapshot that replaces files of the size `freed`, and the checkpoint after it. Without room for
    /// both, no segment could ever be removed again.
    case state(UInt64, freed: UInt64)
  }

  /// For a disk that reports no size.
  package static let unlimited: DiskRoom = .init(unused: 1 << 60, free: 1 << 60, reserveForPack: 0)
  private static let blockBytes: UInt64 = 4_096
  /// A checkpoint of up to this size is too small to matter.
  private static let leastCheckpointBytes: UInt64 = 2 * blockBytes

  private let unused: UInt64
  package var free: UInt64
  private let reserveForPack: UInt64
  private let endOfFull: UInt64
  private let endOfLow: UInt64

  /// - Parameters:
  ///   - reserveForPack: the largest file of the reserve that a pack may overwrite.
  ///   - endOfFull: the free space at which records are taken again.
  ///   - endOfLow: the free space at which it is no longer low.
  package init(
    unused: UInt64, free: UInt64, reserveForPack: UInt64, endOfFull: UInt64 = 0,
    endOfLow: UInt64 = 0
  ) {
    (self.unused, self.free, self.reserveForPack) = (unused, free, reserveForPack)
    (self.endOfFull, self.endOfLow) = (endOfFull, endOfLow)
  }

  package func fits(_ need: Need) -> Bool { lackingBytes(for: need) == 0 }

  package func lackingBytes(for need: Need) -> UInt64 {
    switch need {
    case .smallerPack(let bytes): (bytes + LogFile.packHeaderBytes).less(unused + reserveForPack)
    case .optionalPack(let bytes): (2 * (bytes + Self.blockBytes)).less(unused)
    case .evictablePack(let bytes): (endOfLow + bytes).less(free)
    case .optionalCheckpoint(let bytes):
      bytes <= Self.leastCheckpointBytes ? 0 : (endOfFull + bytes).less(free)
    case .state(let bytes, let freed): (2 * bytes).less(unused + freed)
    }
  }
}

extension DiskRoom {
  /// Whether a sweep may replace a file by a larger one. What remains of a batch can take more space than the batch.
  package func letsGrow(_ file: LogFile) -> Bool { fits(growth(of: file)) }

  /// How much more space a sweep needs for a file, as far as that is known.
  package func lackingBytes(toSweep file: LogFile) -> UInt64 {
    guard file.sweptBytes > 0 else { return 0 }
    return lackingBytes(
      for: file.sweptBytes <= file.packBytes ? .smallerPack(file.sweptBytes) : growth(of: file))
  }

  private func growth(of file: LogFile) -> Need { .optionalPack(max(file.bytes, file.sweptBytes)) }
}
