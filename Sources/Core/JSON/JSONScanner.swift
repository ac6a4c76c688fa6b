/// A position in JSON text, and the tokens that `JSONSyntax` and `JSONValue` read there.
///
/// A method that fails leaves `position` at the first byte that does not fit.
struct JSONScanner {
  let bytes: UnsafeRawBufferPointer
  /// `bytes.count` tests for a null pointer each time.
  private let count: Int
  private(set) var position: Int = 0

  init(_ bytes: UnsafeRawBufferPointer) { (self.bytes, count) = (bytes, bytes.count) }

  /// 0 at the end, which no JSON text contains.
  var next: UInt8 { position < count ? bytes[position] : 0 }

  var isAtEnd: Bool { position == count }

  mutating func advance() { position &+= 1 }

  mutating func skip(_ character: Unicode.Scalar) -> Bool {
    guard next == UInt8(ascii: character) else { return false }
    position &+= 1
    return true
  }

  @inline(__always)
  mutating func skip(word: StaticString) -> Bool {
    (0..<word.utf8CodeUnitCount).allSatisfy { skip(Unicode.Scalar(word.utf8Start[$0])) }
  }

  /// Returns the positions of the skipped bytes.
  @discardableResult @inline(__always)
  mutating func skip(while matches: (UInt8) -> Bool) -> Range<Int> {
    let start = position
    var end = start
    while end < count, matches(bytes[end]) { end += 1 }
    position = end
    return Range(uncheckedBounds: (start, end))
  }

  @inline(__always)
  mutating func skipBlanks() {
    if next <= 0x20 { skip { $0 == 0x20 || $0 == 0x0A || $0 == 0x0D || $0 == 0x09 } }
  }

  /// Skips blanks, and then `character` if it follows.
  @inline(__always)
  mutating func take(_ character: Unicode.Scalar) -> Bool {
    if skip(character) { return true }
    skipBlanks()
    return skip(character)
  }

  /// Skips blanks, and returns whether the text ends there.
  mutating func takeEnd() -> Bool {
    skipBlanks()
    return isAtEnd
  }

  /// Skips the bytes of a string up to a quote, a backslash or a control character.
  @discardableResult @inline(__always)
  mutating func skipUnescaped() -> Range<Int> {
    let start: Int = position
    position = bytes.baseAddress?.firstMark(from: start, to: count) { $0.stringStops } ?? start
    return Range(uncheckedBounds: (start, position))
  }

  /// Reads what follows a backslash, and returns the UTF-16 code unit that it stands for.
  @inline(__always)
  mutating func escape() -> UInt32? {
    let character: Unicode.Scalar
    switch Unicode.Scalar(next) {
    case "\"", "\\", "/": character = Unicode.Scalar(next)
    case "b": character = "\u{08}"
    case "f": character = "\u{0C}"
    case "n": character = "\n"
    case "r": character = "\r"
    case "t": character = "\t"
    default: return skip("u") ? fourHexDigits() : nil
    }
    position &+= 1
    return character.value
  }

  @inline(__always)
  private mutating func fourHexDigits() -> UInt32? {
    var value: UInt32 = 0
    for _ in 0..<4 {
      switch next {
      case 0x30...0x39: value = value << 4 | UInt32(next - 0x30)
      case 0x41...0x46, 0x61...0x66: value = value << 4 | UInt32(next & 0x0F + 9)
      default: return nil
      }
      position &+= 1
    }
    return value
  }
}
