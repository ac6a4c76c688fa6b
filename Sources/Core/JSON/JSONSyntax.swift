/// Checks JSON text strictly (RFC 8259) without building its values, so that it can be stored and served as it is.
package struct JSONSyntax {
  /// The parsers of common languages fail at some thousand levels.
  private static let maxDepth = 128

  private let bytes: UnsafeRawBufferPointer
  private var position = 0

  package static func isValid(_ bytes: UnsafeRawBufferPointer) -> Bool {
    var syntax = JSONSyntax(bytes: bytes)
    return bytes.isUTF8 && syntax.value(depth: 0) && syntax.isAtEnd()
  }

  /// Where the elements of an array are, or else where the only value is. Stops after `limit` + 1 elements.
  package static func elements(
    of bytes: UnsafeRawBufferPointer, limit: Int
  ) throws(JSONValue.Malformed) -> [Range<Int>] {
    guard bytes.isUTF8 else { throw .init(position: 0, reason: "the text is not UTF-8") }
    var syntax = JSONSyntax(bytes: bytes)
    var found: [Range<Int>] = []
    let isArray = syntax.take("[")
    if !isArray || !syntax.take("]") {
      repeat {
        syntax.skipBlanks()
        let start = syntax.position
        guard syntax.value(depth: 0) else { throw syntax.failure }
        found.append(start..<syntax.position)
        if found.count > limit { return found }
      } while isArray && syntax.take(",")
      guard !isArray || syntax.take("]") else { throw syntax.failure }
    }
    guard syntax.isAtEnd() else { throw syntax.failure }
    return found
  }

  /// Where the names, with their quotes, and the values of an object are. Stops after `limit` + 1 members.
  package static func members(
    of bytes: UnsafeRawBufferPointer, limit: Int
  ) throws(JSONValue.Malformed) -> [(name: Range<Int>, value: Range<Int>)] {
    guard bytes.isUTF8 else { throw .init(position: 0, reason: "the text is not UTF-8") }
    var syntax = JSONSyntax(bytes: bytes)
    var found: [(name: Range<Int>, value: Range<Int>)] = []
    guard syntax.take("{") else { throw .init(position: syntax.position, reason: "expected {") }
    if !syntax.take("}") {
      repeat {
        guard let name = syntax.range(of: { $0.string() }), syntax.take(":"),
          let value = syntax.range(of: { $0.value(depth: 0) })
        else { throw syntax.failure }
        found.append((name, value))
        if found.count > limit { return found }
      } while syntax.take(",")
      guard syntax.take("}") else { throw syntax.failure }
    }
    guard syntax.isAtEnd() else {
      throw .init(position: syntax.position, reason: "unexpected text after the object")
    }
    return found
  }

  private mutating func range(of part: (inout JSONSyntax) -> Bool) -> Range<Int>? {
    skipBlanks()
    let start = position
    return part(&self) ? start..<position : nil
  }

  private var failure: JSONValue.Malformed {
    .init(
      position: position,
      reason: position < bytes.count
        ? "unexpected text, or more than \(Self.maxDepth) levels" : "the text ends too early")
  }

  private mutating func value(depth: Int) -> Bool {
    skipBlanks()
    switch next {
    case UInt8(ascii: "{"), UInt8(ascii: "["):
      return depth < Self.maxDepth && container(depth: depth)
    case UInt8(ascii: "\""): return string()
    case UInt8(ascii: "t"): return word("true")
    case UInt8(ascii: "f"): return word("false")
    case UInt8(ascii: "n"): return word("null")
    default: return number()
    }
  }

  private mutating func container(depth: Int) -> Bool {
    let isObject = next == UInt8(ascii: "{")
    position += 1
    if take(isObject ? "}" : "]") { return true }
    repeat {
      skipBlanks()
      guard !isObject || string() && take(":"), value(depth: depth + 1) else { return false }
    } while take(",")
    return take(isObject ? "}" : "]")
  }

  private mutating func string() -> Bool {
    guard skip("\"") else { return false }
    while !skip("\"") {
      guard next >= 0x20 else { return false }
      guard skip("\\") else {
        position += 1
        continue
      }
      guard escape() else { return false }
    }
    return true
  }

  /// What follows a backslash.
  private mutating func escape() -> Bool {
    guard skip("u") else {
      return skip("\"") || skip("\\") || skip("/") || skip("n") || skip("r") || skip("t")
        || skip("b") || skip("f")
    }
    for _ in 0..<4 {
      guard (0x30...0x39).contains(next) || (0x61...0x66).contains(next | 0x20) else {
        return false
      }
      position += 1
    }
    return true
  }

  private mutating func number() -> Bool {
    _ = skip("-")
    guard skip("0") || digits(), !skip(".") || digits() else { return false }
    guard skip("e") || skip("E") else { return true }
    _ = skip("+") || skip("-")
    return digits()
  }

  private mutating func digits() -> Bool {
    let start = position
    while (0x30...0x39).contains(next) { position += 1 }
    return position > start
  }

  private mutating func word(_ text: String) -> Bool { text.unicodeScalars.allSatisfy { skip($0) } }

  /// 0 at the end, which no JSON text contains.
  private var next: UInt8 { position < bytes.count ? bytes[position] : 0 }

  private mutating func skip(_ character: Unicode.Scalar) -> Bool {
    guard next == UInt8(ascii: character) else { return false }
    position += 1
    return true
  }

  private mutating func take(_ character: Unicode.Scalar) -> Bool {
    skipBlanks()
    return skip(character)
  }

  private mutating func skipBlanks() {
    while next == 0x20 || next == 0x0A || next == 0x0D || next == 0x09 { position += 1 }
  }

  private mutating func isAtEnd() -> Bool {
    skipBlanks()
    return position == bytes.count
  }
}

extension UnsafeRawBufferPointer {
  package var isUTF8: Bool {
    withMemoryRebound(to: UInt8.self) { (try? UTF8Span(validating: $0.span)) != nil }
  }
}
