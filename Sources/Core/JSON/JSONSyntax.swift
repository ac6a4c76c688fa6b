/// Checks JSON text strictly (RFC 8259) without building its values, so that it can be stored and served as it is.
package enum JSONSyntax {
  package static func isValid(_ bytes: UnsafeRawBufferPointer) -> Bool {
    var scanner = JSONScanner(bytes)
    return bytes.isUTF8 && scanner.skipValue() && scanner.takeEnd()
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
        guard scanner.skipValue() else { throw scanner.failure }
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
          let value = scanner.range(of: { $0.skipValue() })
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

  /// One loop, without recursion, and on a copy, so that the position stays in a register.
  fileprivate mutating func skipValue() -> Bool {
    var own: JSONScanner = self
    defer { self = own }
    // One bit for each open container, the innermost lowest: whether it is an object.
    var (objects, depth): (UInt128, Int) = (0, 0)
    while true {
      own.skipBlanks()
      if objects & 1 == 1 {
        guard own.skipString(), own.take(":") else { return false }
        own.skipBlanks()
      }
      let first: UInt8 = own.next
      if first == UInt8(ascii: "{") || first == UInt8(ascii: "[") {
        guard depth < Self.maxDepth else { return false }
        own.advance()
        let isObject: Bool = first == UInt8(ascii: "{")
        guard own.take(isObject ? "}" : "]") else {
          (objects, depth) = (objects << 1 | (isObject ? 1 : 0), depth + 1)
          continue
        }
      } else if !own.skipScalar() {
        return false
      }
      while depth > 0, !own.take(",") {
        guard own.skip(objects & 1 == 1 ? "}" : "]") else { return false }
        (objects, depth) = (objects >> 1, depth - 1)
      }
      if depth == 0 { return true }
    }
  }

  @inline(__always)
  private mutating func skipScalar() -> Bool {
    if next == UInt8(ascii: "\"") { return skipString() }
    switch next {
    case UInt8(ascii: "t"): return skip(word: "true")
    case UInt8(ascii: "f"): return skip(word: "false")
    case UInt8(ascii: "n"): return skip(word: "null")
    default: return skipNumber()
    }
  }

  @inline(__always)
  fileprivate mutating func skipString() -> Bool {
    guard skip("\"") else { return false }
    skipUnescaped()
    while skip("\\") {
      guard escape() != nil else { return false }
      skipUnescaped()
    }
    return skip("\"")
  }

  @inline(__always)
  private mutating func skipNumber() -> Bool {
    _ = skip("-")
    guard skip("0") || skipDigits(), !skip(".") || skipDigits() else { return false }
    guard skip("e") || skip("E") else { return true }
    _ = skip("+") || skip("-")
    return skipDigits()
  }

  @inline(__always)
  private mutating func skipDigits() -> Bool { !skip { (0x30...0x39).contains($0) }.isEmpty }
}
