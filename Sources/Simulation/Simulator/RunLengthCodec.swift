import CommitLog

/// Compresses the packs of simulated servers. Two equal bytes are followed by the number of further ones.
struct RunLengthCodec: BlockCodec {
  func compress(
    _ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer, cuts: [FrameStart]
  ) -> Int? {
    var (read, written): (Int, Int) = (0, 0)
    while read < bytes.count {
      var count: Int = 1
      while count < 257, read + count < bytes.count, bytes[read + count] == bytes[read] {
        count += 1
      }
      let size: Int = count == 1 ? 1 : 3
      guard written + size <= target.count else { return nil }
      target[written] = bytes[read]
      if count > 1 { (target[written + 1], target[written + 2]) = (bytes[read], UInt8(count - 2)) }
      (read, written) = (read + count, written + size)
    }
    return written
  }

  func decompress(_ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer)
    -> Bool
  {
    var (read, written): (Int, Int) = (0, 0)
    while read < bytes.count {
      let isRun: Bool = read + 2 < bytes.count && bytes[read] == bytes[read + 1]
      let end: Int = written + (isRun ? Int(bytes[read + 2]) + 2 : 1)
      guard end <= target.count else { return false }
      target[written..<end].initializeMemory(as: UInt8.self, repeating: bytes[read])
      (read, written) = (read + (isRun ? 3 : 1), end)
    }
    return written == target.count
  }

  func frame(with offset: UInt64, after start: UnsafeRawBufferPointer) -> BlockFrame? { nil }
}
