/// Eight bytes of text, the first in the lowest bits, which are tested at once.
///
/// A test returns marks: the highest bit of each byte that passes it. The lowest mark is exact. Those above it may be wrong,
/// because a subtraction borrows from them (Warren, "Hacker's Delight", section 6-1).
struct TextWord {
  private static var ones: UInt64 { 0x0101_0101_0101_0101 }
  private static var highBits: UInt64 { 0x8080_8080_8080_8080 }

  let bits: UInt64

  var nonASCII: UInt64 { bits & Self.highBits }

  var controls: UInt64 { marks(below: 0x20) }

  /// What ends the literal part of a JSON string: a control character, a quote or a backslash.
  var stringStops: UInt64 {
    // Flipping this bit moves the quote to the end of the controls.
    TextWord(bits: bits ^ (0x02 &* Self.ones)).marks(below: 0x21) | marks(of: 0x5C)
  }

  func marks(of byte: UInt64) -> UInt64 {
    TextWord(bits: bits ^ (byte &* Self.ones)).marks(below: 1)
  }

  private func marks(below limit: UInt64) -> UInt64 {
    (bits &- limit &* Self.ones) & ~bits & Self.highBits
  }
}

extension UnsafeRawPointer {
  func word(at position: Int) -> TextWord {
    TextWord(bits: loadUnaligned(fromByteOffset: position, as: UInt64.self).littleEndian)
  }

  /// The first position in `start..<end` whose byte `test` marks; `end` if there is none.
  @inline(__always)
  func firstMark(from start: Int, to end: Int, _ test: (TextWord) -> UInt64) -> Int {
    var position: Int = start
    while position <= end &- 8 {
      let marks: UInt64 = test(word(at: position))
      if marks != 0 { return position &+ marks.trailingZeroBitCount >> 3 }
      position &+= 8
      if position &- start == 32 { position = skipBlocks(from: position, to: end, test) }
    }
    while position < end,
      test(TextWord(bits: UInt64(load(fromByteOffset: position, as: UInt8.self)))) & 0x80 == 0
    {
      position &+= 1
    }
    return position
  }

  /// Skips blocks of 64 bytes without a mark. The compiler tests their words in vector registers.
  @inline(__always)
  private func skipBlocks(from start: Int, to end: Int, _ test: (TextWord) -> UInt64) -> Int {
    var position: Int = start
    while position <= end &- 64 {
      var (marks, place): (UInt64, Int) = (0, 0)
      while place < 64 {
        marks |= test(word(at: position &+ place))
        place &+= 8
      }
      if marks != 0 { break }
      position &+= 64
    }
    return position
  }
}

extension UnsafeRawBufferPointer {
  package var isUTF8: Bool { UTF8Check.isValid(self) }

  /// The position of the first byte below 0x20 from `start` on; nil if there is none.
  package func firstControl(from start: Int = 0) -> Int? {
    let found: Int? = baseAddress?.firstMark(from: start, to: count) { $0.controls }
    return found == count ? nil : found
  }

  /// Whether the bytes are exactly those of `text`.
  @inlinable @inline(__always)
  package func equals(_ text: StaticString) -> Bool {
    guard count == text.utf8CodeUnitCount else { return false }
    var difference: UInt8 = 0
    for place in 0..<text.utf8CodeUnitCount { difference |= self[place] ^ text.utf8Start[place] }
    return difference == 0
  }
}
