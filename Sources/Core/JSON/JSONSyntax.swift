/// Checks JSON text strictly (RFC 8259) without building its values, so that it can be stored and served as it is.
package enum JSONSyntax {
  package static func isValid(_ bytes: UnsafeRawBufferPointer) -> Bool {
    var scanner = JSONScanner(bytes)
    return bytes.isUTF8 && scanner.skipValue(depth: 0) && scanner.takeEnd()
  }

  /// Where the elements of an array are, or else where the only value is. Stops after `limit` + 1 elements.
  package static func elements(
    of bytes: UnsafeRawBufferPointer, limit: Int
  ) throws(JSONValue.Malformed) -> [Range<Int>] {
    guard bytes.isUTF8 else { throw .init(position: 0, reason: "the text is not UTF-8") }
    var scanner = JSONScanner(bytes)
    var found: [Range<Int>] = []
    let isArray = scanner.take("[")
    if !isArray || !scanner.take("]") {
      repeat {
        scanner.skipBlanks()
        let start = scanner.position
        guard scanner.skipValue(depth: 0) else { throw scanner.failure }
        found.append(start..<scanner.position)
        if found.count > limit { return found }
      } while isArray && scanner.take(",")
      guard !isArray || scanner.take("]") else { throw scanner.failure }
    }
    guard scanner.takeEnd() else { throw scanner.failure }
    return found
  }

  /// Where the names, with their quotes, and the values of an object are. Stops after `limit` + 1 members.
  package static func members(
    of bytes: UnsafeRawBufferPointer, limit: Int
  ) throws(JSONValue.Malformed) -> [(name: Range<Int>, value: Range<Int>)] {
    var found: [(name: Range<Int>, value: Range<Int>)] = []
    found.reserveCapacity(8)
    try forEachMember(of: bytes) { name, value in
      found.append((name, value))
      return found.count <= limit
    }
    return found
  }

  /// The same without a list. Stops if `body` returns false, and then returns false, too.
  @discardableResult
  package static func forEachMember(
    of bytes: UnsafeRawBufferPointer, _ body: (_ name: Range<Int>, _ value: Range<Int>) -> Bool
  ) throws(JSONValue.Malformed) -> Bool {
    guard bytes.isUTF8 else { throw .init(position: 0, reason: "the text is not UTF-8") }
    var scanner = JSONScanner(bytes)
    guard scanner.take("{") else { throw .init(position: scanner.position, reason: "expected {") }
    if !scanner.take("}") {
      repeat {
        guard let name = scanner.range(of: { $0.skipString() }), scanner.take(":"),
          let value = scanner.range(of: { $0.skipValue(depth: 0) })
        else { throw scanner.failure }
        guard body(name, value) else { return false }
      } while scanner.take(",")
      guard scanner.take("}") else { throw scanner.failure }
    }
    guard scanner.takeEnd() else {
      throw .init(position: scanner.position, reason: "unexpected text after the object")
    }
    return true
  }

  /// The bytes between the quotes of a valid JSON value; nil if it is no string, or has an escape.
  package static func content(ofPlainString value: UnsafeRawBufferPointer)
    -> UnsafeRawBufferPointer?
  {
    var scanner = JSONScanner(value)
    guard scanner.skip("\""), case let content = scanner.skipUnescaped(), scanner.skip("\"") else {
      return nil
    }
    return UnsafeRawBufferPointer(rebasing: value[content])
  }
}

extension JSONScanner {
  /// The parsers of common languages fail at some thousand levels.
  private static let maxDepth: Int = 128

  fileprivate mutating func range(of part: (inout JSONScanner) -> Bool) -> Range<Int>? {
    skipBlanks()
    let start = position
    return part(&self) ? start..<position : nil
  }

  fileprivate var failure: JSONValue.Malformed {
    .init(
      position: position,
      reason: isAtEnd
        ? "the text ends too early" : "unexpected text, or more than \(Self.maxDepth) levels")
  }

  fileprivate mutating func skipValue(depth: Int) -> Bool {
    skipBlanks()
    switch next {
    case UInt8(ascii: "{"), UInt8(ascii: "["):
      return depth < Self.maxDepth && skipContainer(depth: depth)
    case UInt8(ascii: "\""): return skipString()
    case UInt8(ascii: "t"): return skip(word: "true")
    case UInt8(ascii: "f"): return skip(word: "false")
    case UInt8(ascii: "n"): return skip(word: "null")
    default: return skipNumber()
    }
  }

  private mutating func skipContainer(depth: Int) -> Bool {
    let isObject = next == UInt8(ascii: "{")
    advance()
    if take(isObject ? "}" : "]") { return true }
    repeat {
      skipBlanks()
      guard !isObject || skipString() && take(":"), skipValue(depth: depth + 1) else {
        return false
      }
    } while take(",")
    return take(isObject ? "}" : "]")
  }

  fileprivate mutating func skipString() -> Bool {
    guard skip("\"") else { return false }
    skipUnescaped()
    while skip("\\") {
      guard escape() != nil else { return false }
      skipUnescaped()
    }
    return skip("\"")
  }

  private mutating func skipNumber() -> Bool {
    _ = skip("-")
    guard skip("0") || skipDigits(), !skip(".") || skipDigits() else { return false }
    guard skip("e") || skip("E") else { return true }
    _ = skip("+") || skip("-")
    return skipDigits()
  }

  private mutating func skipDigits() -> Bool { !skip { (0x30...0x39).contains($0) }.isEmpty }
}
