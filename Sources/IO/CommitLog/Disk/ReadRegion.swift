/// A reusable buffer with a part of a file.
final class ReadRegion {
  private(set) var memory: UnsafeMutableRawBufferPointer
  /// Position in the file of the first byte in the buffer.
  private(set) var start: UInt64 = 0
  private(set) var count = 0

  init(capacity: Int) {
    // With a larger alignment, glibc does not reuse a freed block for another of the same size.
    memory = .allocate(byteCount: capacity, alignment: 16)
  }

  deinit { memory.deallocate() }

  var end: UInt64 { start + UInt64(count) }

  func forget() { count = 0 }

  /// The buffered bytes from the file position `position` on; empty if there are none.
  func bytes(from position: UInt64) -> UnsafeRawBufferPointer {
    guard position >= start, position < end else {
      return UnsafeRawBufferPointer(start: nil, count: 0)
    }
    return UnsafeRawBufferPointer(rebasing: memory[Int(position - start)..<count])
  }

  /// Makes sure that the buffer has `need` bytes from `position` on; fewer only at the end of the file or at `limit`.
  /// Reads up to `want` bytes at once. Returns false if reading would block and `reach` is `memory`.
  func load<File: DiskFile>(
    _ file: File, at position: UInt64, need: Int, want: Int, limit: UInt64 = .max, reach: Reach
  ) throws(CommitLogError) -> Bool {
    let here = bytes(from: position)
    guard here.count < need else { return true }
    let wanted = Int(min(UInt64(max(need, want)), limit > position ? limit - position : 0))
    guard here.count < wanted else { return true }
    moveToFront(here, capacity: wanted)
    start = position
    let target = UnsafeMutableRawBufferPointer(rebasing: memory[here.count..<wanted])
    let got = try file.read(into: target, at: position + UInt64(here.count), reach: reach)
    count = here.count + (got ?? 0)
    return reach != .memory || count >= min(need, wanted)
  }

  /// Empties the buffer, and lends `count` bytes of its memory.
  func scratch(_ count: Int) -> UnsafeMutableRawBufferPointer {
    moveToFront(UnsafeRawBufferPointer(start: nil, count: 0), capacity: count)
    return UnsafeMutableRawBufferPointer(rebasing: memory[..<count])
  }

  private func moveToFront(_ bytes: UnsafeRawBufferPointer, capacity: Int) {
    if capacity > memory.count {
      let larger = UnsafeMutableRawBufferPointer.allocate(byteCount: capacity, alignment: 16)
      larger.copyMemory(from: bytes)
      memory.deallocate()
      memory = larger
    } else if bytes.count > 0 {
      memory.copyMemory(from: bytes)
    }
    count = bytes.count
  }
}
