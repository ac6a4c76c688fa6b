/// A parsed JSON value (RFC 8259). Numbers are kept as text, because a Double cannot hold every 64-bit integer.
package enum JSONValue: Equatable, Sendable {
  case null
  case bool(Bool)
  case number(String)
  case string(String)
  case array([JSONValue])
  case object([Member])

  package struct Member: Equatable, Sendable {
    package var name: String
    package var value: JSONValue
  }

  /// A syntax error, with its position in bytes from the start.
  package struct Malformed: Error, Equatable, Sendable {
    package var position: Int
    package var reason: String
  }

  package init(parsing bytes: UnsafeRawBufferPointer) throws(Malformed) {
    var scanner = JSONScanner(bytes)
    self = try scanner.value(depth: 0)
    guard scanner.takeEnd() else { throw scanner.failure("unexpected text after the value") }
  }

  /// The member with this name; the last one if the name is repeated, as in most JSON libraries.
  package subscript(name: String) -> JSONValue? {
    guard case .object(let members) = self else { return nil }
    let length: Int = name.utf8.count
    for place in members.indices.reversed()
    where members[place].name.utf8.count == length
      && members[place].name.utf8.elementsEqual(name.utf8)
    {
      return members[place].value
    }
    return nil
  }
}

extension JSONScanner {
  private static let maxValueDepth: Int = 32

  fileprivate mutating func value(depth: Int) throws(JSONValue.Malformed) -> JSONValue {
    guard !takeEnd() else { throw failure("a value is missing at the end") }
    let start = position
    switch Unicode.Scalar(next) {
    case "{", "[":
      guard depth < Self.maxValueDepth else {
        throw failure("nested more than \(Self.maxValueDepth) deep")
      }
      advance()
      return try bytes[start] == UInt8(ascii: "{") ? object(depth: depth) : array(depth: depth)
    case "\"":
      advance()
      return .string(try string())
    case "t" where skip(word: "true"): return .bool(true)
    case "f" where skip(word: "false"): return .bool(false)
    case "n" where skip(word: "null"): return .null
    case "-", "0"..."9": return try number()
    default: throw failure("expected a value", at: start)
    }
  }

  private mutating func object(depth: Int) throws(JSONValue.Malformed) -> JSONValue {
    var members: [JSONValue.Member] = []
    if take("}") { return .object([]) }
    repeat {
      guard take("\"") else { throw failure("expected a member name") }
      let name = try string()
      guard take(":") else { throw failure("expected a colon") }
      members.append(.init(name: name, value: try value(depth: depth + 1)))
    } while take(",")
    guard take("}") else { throw failure("expected a comma or }") }
    return .object(members)
  }

  private mutating func array(depth: Int) throws(JSONValue.Malformed) -> JSONValue {
    var values: [JSONValue] = []
    if take("]") { return .array([]) }
    repeat { values.append(try value(depth: depth + 1)) } while take(",")
    guard take("]") else { throw failure("expected a comma or ]") }
    return .array(values)
  }

  /// Unlike `JSONSyntax`, accepts what `Double` does, such as `01` and `1.`.
  private mutating func number() throws(JSONValue.Malformed) -> JSONValue {
    let whole: Range<Int> = skip { (0x30...0x39).contains($0) }
    let rest: Range<Int> = skip { "+-.eE0123456789".utf8.contains($0) }
    let digits = UnsafeRawBufferPointer(rebasing: bytes[whole.lowerBound..<rest.upperBound])
    let text = String(decoding: digits, as: UTF8.self)
    guard rest.isEmpty || Double(text) != nil else { throw failure("expected a number") }
    return .number(text)
  }

  /// Reads what follows an opening quote.
  private mutating func string() throws(JSONValue.Malformed) -> String {
    let plain = UnsafeRawBufferPointer(rebasing: bytes[skipUnescaped()])
    if plain.isUTF8, skip("\"") { return String(decoding: plain, as: UTF8.self) }
    var content: [UInt8] = Array(plain)
    while skip("\\"), !isAtEnd {
      UTF8.encode(try escapedScalar()) { content.append($0) }
      content.append(contentsOf: UnsafeRawBufferPointer(rebasing: bytes[skipUnescaped()]))
    }
    guard !isAtEnd else { throw failure("a string has no closing quote") }
    guard skip("\"") else { throw failure("a control character must be escaped", at: position + 1) }
    guard let text = String(validating: content, as: UTF8.self) else {
      throw failure("the string is not UTF-8")
    }
    return text
  }

  /// Reads what follows a backslash, and a second `\u` escape after the first half of a surrogate pair.
  private mutating func escapedScalar() throws(JSONValue.Malformed) -> Unicode.Scalar {
    var code = try codeUnit()
    if (0xD800..<0xDC00).contains(code), bytes[position...].starts(with: "\\u".utf8), skip("\\") {
      let low = try codeUnit()
      guard (0xDC00..<0xE000).contains(low) else { throw failure("incomplete surrogate pair") }
      code = 0x10000 + (code - 0xD800) << 10 + (low - 0xDC00)
    }
    guard let scalar = Unicode.Scalar(code) else { throw failure("incomplete surrogate pair") }
    return scalar
  }

  private mutating func codeUnit() throws(JSONValue.Malformed) -> UInt32 {
    let (start, isHex) = (position, next == UInt8(ascii: "u"))
    guard let unit = escape() else {
      throw failure(isHex ? "expected four hex digits" : "unknown escape sequence", at: start + 1)
    }
    return unit
  }

  fileprivate func failure(_ reason: String, at place: Int? = nil) -> JSONValue.Malformed {
    .init(position: place ?? position, reason: reason)
  }
}
