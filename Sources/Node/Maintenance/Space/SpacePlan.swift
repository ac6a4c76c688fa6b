package import CommitLog

/// How a server divides the last free space of its disk (docs/disk-space.md).
package struct SpacePlan: Sendable {
  /// By how much a byte of replicated state raises `full`: a checkpoint has two copies, and the reserve takes over two checkpoints.
  package static let costOfState: UInt64 = 6

  /// Records stop at this much free space, with the reserve counted as free.
  package let full: UInt64
  package let low: UInt64
  package let reserve: ReserveSizes
  /// Half of what `full` has beyond the reserve. `SpaceLedger` hands out both halves.
  package let margin: UInt64
  /// The most bytes of records that may wait for their commit. The reserve can store them, and then a deletion.
  package let window: UInt64
  /// By how much the replicated state may grow before the reserve has to.
  package let headroom: UInt64

  /// - Parameters:
  ///   - total: the size of the disk; 0 if it is unknown.
  ///   - checkpointBytes: the size that a checkpoint of the current state would have.
  ///   - unsavedBytes: by how much it exceeds the newest one on disk. So much of the reserve does not come back when one replaces the other.
  init(
    _ marks: FreeSpace, total: UInt64, segmentBytes: UInt64, checkpointBytes: UInt64,
    unsavedBytes: UInt64 = 0
  ) {
    let mark = marks.full.bytes(of: total)
    let share = min(total / 2, max(mark, min(mark == 0 ? 1 << 20 : 128 << 10, total / 32)))
    let smallest: UInt64 = 8 << 10
    // In steps, so that the file seldom changes its size.
    let step: UInt64 = max(1, min(share / 128, 8 << 20) / smallest) * smallest
    let spare: UInt64 = max(checkpointBytes / 4, step)
    headroom = spare / 2
    let entries = min(share / 4, 32 << 20, max(segmentBytes, 4 << 20))
    // For `identity` and `meta`, and for the blocks of the folder itself.
    let small: [UInt64] = [smallest, share >= 1 << 20 ? 32 << 10 : 0]
    let index: UInt64 = entries / 8
    let pack: UInt64 = min(share / 2, max(segmentBytes, entries))
    reserve = ReserveSizes(
      entries: entries >= 1 << 10 ? entries : 0,
      checkpoint: (checkpointBytes + unsavedBytes + spare + step - 1) / step * step,
      others: entries >= 1 << 10 ? small + [index, pack] : small)
    let reserved: UInt64 = reserve.total
    full = max(mark, reserved * 5 / 4)
    low = marks.low.bytes(of: total)
    margin = (full - reserved) / 2
    window = mark == 0 ? 1 << 60 : max(1, entries / 2)
  }

  /// The free space at which a level ends: a quarter more than its threshold, so that it does not change back and forth.
  private static func end(of threshold: UInt64) -> UInt64 { threshold + threshold / 4 }

  /// The free space at which records are taken again.
  package var resume: UInt64 { Self.end(of: full) }

  /// The room for records below which cleaning is under pressure.
  package var lowRoom: UInt64 { max(low, resume) - full }

  /// The free space at which eviction has done enough.
  var endOfLow: UInt64 { max(low, resume) + low / 4 }

  package func level(free: UInt64, before: FreeSpace.Level) -> FreeSpace.Level {
    if free < (before == .full ? resume : full) { return .full }
    return free < (before <= .low ? Self.end(of: low) : low) ? .low : .enough
  }
}
