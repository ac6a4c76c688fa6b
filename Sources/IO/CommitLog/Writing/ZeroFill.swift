/// Writes zeros ahead of small writes. The first write to a reserved block changes the file's metadata, so its sync
/// waits for the file system's journal. With zeros, that happens once for many writes, which then sync twice as fast.
enum ZeroFill {
  nonisolated(unsafe) private static let zeros: UnsafeRawBufferPointer = {
    let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 256 << 10, alignment: 16)
    memory.initializeMemory(as: UInt8.self, repeating: 0)
    return UnsafeRawBufferPointer(memory)
  }()

  /// If the next write enters a new stretch of 256 KiB, fills the rest of that stretch.
  /// - Parameters:
  ///   - reserved: the end of the file's reserved space, which has only zeros after `next`.
  ///   - step: in which the file grows; a stretch is never longer.
  static func write(
    after next: Range<UInt64>, upTo reserved: UInt64, step: Int, to file: some DiskFile
  ) throws(CommitLogError) {
    let (stretch, end) = (UInt64(min(zeros.count, step)), next.upperBound)
    // For larger writes, writing each byte twice takes longer than the journal.
    guard end - next.lowerBound <= stretch / 4, next.lowerBound / stretch < end / stretch
    else { return }
    do throws(CommitLogError) {
      let count = Int(min(stretch - end % stretch, reserved - end))
      try file.write([UnsafeRawBufferPointer(rebasing: zeros[..<count])], at: end)
    } catch {
      // Some file systems reserve no space. The records may still fit.
      guard case .diskFull = error else { throw error }
    }
  }
}
