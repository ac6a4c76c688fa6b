/// The first bytes of a UTF-8 character whose rest is in a later record. Each server-sent event must be valid UTF-8 by itself,
/// so the character goes into the event of the record that completes it.
struct SplitCharacter {
  static let maxBytes = 3

  private(set) var bytes: [UInt8] = []

  static func isContinuation(_ byte: UInt8) -> Bool { byte & 0xC0 == 0x80 }

  /// How many bytes at the end of `text` begin a character without completing it.
  static func incompleteBytes(atEndOf text: some BidirectionalCollection<UInt8>) -> Int {
    for (count, byte) in zip(1...maxBytes, text.reversed()) where !isContinuation(byte) {
      return (0xC2...0xF4).contains(byte) && count < (~byte).leadingZeroBitCount ? count : 0
    }
    return 0
  }

  /// Takes the next text. Returns the characters that are complete now, or all that is left if the text `isLast`.
  mutating func complete(with text: UnsafeRawBufferPointer, isLast: Bool = false) -> [UInt8] {
    var whole = bytes
    whole.append(contentsOf: text)
    bytes = Array(whole.suffix(isLast ? 0 : Self.incompleteBytes(atEndOf: whole)))
    whole.removeLast(bytes.count)
    return whole
  }
}
