internal import Glibc

/// An input that cannot be split into records. `number` counts the records of the input from 1.
package enum SplitError: Error, Equatable, Sendable {
  /// A record exceeds the limit. `size` may be only the part that was read so far.
  case tooLong(number: Int, size: Int, limit: Int)
  /// The input ended inside a record of `.length` framing.
  case truncated(number: Int, missing: Int)
}

/// Splits a stream of bytes into records without copying them.
///
/// Write input to `space()`, report its size with `filled(_:)`, then call `next()` until it returns nil. A record is
/// valid until the next call of `space()`. Memory use is bounded, because a record above the maximum size is an error.
package struct RecordSplitter: ~Copyable {
  private let framing: Framing
  private let limit: Int
  private let chunk: Int
  private var memory: UnsafeMutableRawBufferPointer
  /// The next record starts at `begin`, and the input read so far ends at `end`. No separator is between `begin` and
  /// `scanned`. Invariant: begin <= scanned <= end <= memory.count.
  private var begin = 0
  private var scanned = 0
  private var end = 0
  private var hasEnded = false
  private var hasGivenWhole = false
  /// Number of records returned from the current input. In `.json`, blank lines count, too, so this is a line number.
  package private(set) var count = 0

  /// - Parameters:
  ///   - limit: the maximum size of a record in bytes.
  ///   - chunk: the minimum size of the buffer that `space()` returns.
  package init(_ framing: Framing, limit: Int, chunk: Int = 256 << 10) {
    self.framing = framing
    self.limit = limit
    self.chunk = max(chunk, 1)
    memory = .allocate(byteCount: 2 * self.chunk, alignment: 16)
  }

  deinit { memory.deallocate() }

  // MARK: - Filling

  /// Returns the free part of the buffer, for more input. Invalidates the records that `next()` has returned.
  package mutating func space() -> UnsafeMutableRawBufferPointer {
    if memory.count - end < chunk { makeSpace() }
    return UnsafeMutableRawBufferPointer(rebasing: memory[end...])
  }

  /// Reports that `count` bytes of input were written to the start of `space()`.
  package mutating func filled(_ count: Int) {
    precondition(count <= memory.count - end, "\(count) bytes written, \(memory.count - end) free")
    end += count
  }

  /// Reports the end of an input. The remaining bytes are its last record.
  package mutating func inputEnded() { hasEnded = true }

  /// Reports the start of an input. A record never spans two inputs.
  package mutating func inputBegins() {
    hasEnded = false
    hasGivenWhole = false
    count = 0
  }

  /// Moves the remaining bytes to the front of the buffer, which grows if needed.
  private mutating func makeSpace() {
    let left = end - begin
    var target = memory
    if left + chunk > memory.count {
      target = .allocate(byteCount: max(2 * memory.count, left + chunk), alignment: 16)
    }
    if left > 0, let from = memory.baseAddress, let to = target.baseAddress {
      memmove(to, from + begin, left)
    }
    if target.baseAddress != memory.baseAddress {
      memory.deallocate()
      memory = target
    }
    scanned -= begin
    begin = 0
    end = left
  }

  // MARK: - Taking

  /// Returns the next complete record; nil if more input is needed or the input has ended.
  package mutating func next() throws(SplitError) -> UnsafeRawBufferPointer? {
    switch framing {
    case .lines: try terminated(by: 0x0A)
    case .nul: try terminated(by: 0)
    case .json: try nonBlankLine()
    case .length: try prefixed()
    case .whole: try whole()
    }
  }

  private mutating func terminated(by byte: UInt8) throws(SplitError) -> UnsafeRawBufferPointer? {
    guard let base = memory.baseAddress, begin < end else { return nil }
    if let found = memchr(base + scanned, Int32(byte), end - scanned) {
      let length = (found - UnsafeMutableRawPointer(base)) - begin
      try check(length)
      defer { scanned = begin }
      return take(length, skipping: 1)
    }
    scanned = end
    try check(end - begin)
    return hasEnded ? take(end - begin, skipping: 0) : nil
  }

  private mutating func nonBlankLine() throws(SplitError) -> UnsafeRawBufferPointer? {
    while var line = try terminated(by: 0x0A) {
      // A byte order mark. Files that were concatenated have one in later lines, too.
      if line.count >= 3, line[0] == 0xEF, line[1] == 0xBB, line[2] == 0xBF {
        line = UnsafeRawBufferPointer(rebasing: line[3...])
      }
      if line.contains(where: { $0 != 0x20 && $0 != 0x09 && $0 != 0x0D }) { return line }
    }
    return nil
  }

  private mutating func prefixed() throws(SplitError) -> UnsafeRawBufferPointer? {
    let prefix = Framing.lengthPrefixBytes
    let available = end - begin
    guard available > 0 else { return nil }
    guard available >= prefix else {
      if hasEnded { throw .truncated(number: count + 1, missing: prefix - available) }
      return nil
    }
    let length = Int(
      UInt32(bigEndian: memory.loadUnaligned(fromByteOffset: begin, as: UInt32.self)))
    try check(length)
    guard available - prefix >= length else {
      if hasEnded { throw .truncated(number: count + 1, missing: length + prefix - available) }
      return nil
    }
    begin += prefix
    return take(length, skipping: 0)
  }

  private mutating func whole() throws(SplitError) -> UnsafeRawBufferPointer? {
    try check(end - begin)
    guard hasEnded, !hasGivenWhole else { return nil }
    hasGivenWhole = true
    return take(end - begin, skipping: 0)
  }

  private func check(_ length: Int) throws(SplitError) {
    guard length <= limit else {
      throw .tooLong(number: count + 1, size: length, limit: limit)
    }
  }

  private mutating func take(_ length: Int, skipping: Int) -> UnsafeRawBufferPointer {
    let record = UnsafeRawBufferPointer(rebasing: memory[begin..<begin + length])
    begin += length + skipping
    scanned = max(scanned, begin)
    count += 1
    return record
  }
}
