/// Writes zeros ahead of small writes. The first write to a reserved block changes the file's metadata, so its sync
/// waits for the file system's journal. With zeros, that happens once for many writes, which then sync twice as fast.
enum ZeroFill {
  private static let zeros = [UInt8](repeating: 0, count: 256 << 10)
  /// Smaller writes rarely begin a block. For larger ones, writing each byte twice takes longer than the journal.
  private static let sizes: ClosedRange<UInt64> = 2 << 10...64 << 10

  /// If the next write enters a new stretch of 256 KiB, fills the rest of that stretch.
  /// - Parameter reserved: the end of the file's reserved space, which has only zeros after `next`.
  static func write(
    after next: Range<UInt64>, upTo reserved: UInt64, to file: some DiskFile
  ) throws(CommitLogError) {
    let (stretch, end) = (UInt64(zeros.count), next.upperBound)
    guard sizes.contains(end - next.lowerBound), next.lowerBound / stretch < end / stretch else {
      return
    }
    let count = min(stretch - end % stretch, reserved - end)
    try file.write(Array(zeros.prefix(Int(count))), at: end)
  }
}
