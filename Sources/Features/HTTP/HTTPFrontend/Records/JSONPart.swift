import JSON
import LogOperations

/// A JSON value in the body of a request, as its client has written it. Valid as long as the body's bytes are.
struct JSONPart {
  /// Where the value is. It becomes text only in an error.
  private enum Place {
    case named(String)
    case member(String)
    case element(Int, of: String)
  }

  let bytes: UnsafeRawBufferPointer
  private let place: Place

  init(bytes: UnsafeRawBufferPointer, name: String) { (self.bytes, place) = (bytes, .named(name)) }

  private init(_ range: Range<Int>, of whole: JSONPart, _ place: Place) {
    (bytes, self.place) = (UnsafeRawBufferPointer(rebasing: whole.bytes[range]), place)
  }

  /// Names the value in errors.
  var name: String {
    switch place {
    case .named(let name): name
    case .member(let name): JSONText.quoted(String(name.unicodeScalars.prefix(64)))
    case .element(let number, let array): "\(array)[\(number)]"
    }
  }

  var isString: Bool { bytes.first == UInt8(ascii: "\"") }
  var isObject: Bool { bytes.first == UInt8(ascii: "{") }
  var isArray: Bool { bytes.first == UInt8(ascii: "[") }
  var decimal: Double? { bytes.count > 32 ? nil : Double(String(decoding: bytes, as: UTF8.self)) }
  var unlessNull: JSONPart? { bytes.equals("null") ? nil : self }

  func wrong(_ why: String) -> OperationError { .badRequest("\(name) \(why)") }

  func string() throws(OperationError) -> String {
    guard isString else { throw wrong("must be a string") }
    // The syntax was checked with that of the enclosing value.
    if let content = JSONSyntax.content(ofPlainString: bytes) {
      return String(decoding: content, as: UTF8.self)
    }
    guard case .string(let text)? = try? JSONValue(parsing: bytes) else {
      throw wrong("is not valid Unicode")
    }
    return text
  }

  /// Also takes a string of digits: JavaScript cannot write all 64-bit numbers otherwise.
  func number() throws(OperationError) -> UInt64 {
    guard let number = UInt64(isString ? try string() : String(decoding: bytes, as: UTF8.self))
    else {
      throw wrong("must be a whole number from 0 on")
    }
    return number
  }

  func bool() throws(OperationError) -> Bool {
    guard let value = Bool(String(decoding: bytes, as: UTF8.self)) else {
      throw wrong("must be true or false")
    }
    return value
  }

  /// The elements of an array; `limit` + 1 of them if there are more.
  func elements(limit: Int) throws(OperationError) -> [JSONPart] {
    guard isArray, let found = try? JSONSyntax.elements(of: bytes, limit: limit) else {
      throw wrong("must be an array")
    }
    return found.enumerated().map { [name] in JSONPart($1, of: self, .element($0, of: name)) }
  }

  /// The members of an object, in order; `limit` + 1 of them if there are more.
  func members(limit: Int) throws(OperationError) -> [(name: String, value: JSONPart)] {
    try ranges(limit: limit).map(member)
  }

  /// The members of an object by name. Other names are refused, so that a misspelt one loses no data.
  func members(_ known: String...) throws(OperationError) -> JSONMembers {
    var found: [JSONMembers.Member] = []
    found.reserveCapacity(6)
    try forEachMember(among: known) { found.append((known[$0], $1)) }
    return JSONMembers(all: found)
  }

  /// The same without a list: `body` gets the place of each name in `known`, which has at most 64.
  func forEachMember(among known: [String], _ body: (Int, JSONPart) -> Void) throws(OperationError)
  {
    var seen: UInt64 = 0
    for range in try ranges(limit: known.count) {
      let (name, value): (String, JSONPart) = try member(range)
      guard let place = known.firstIndex(where: { $0.utf8.count == name.utf8.count && $0 == name })
      else {
        throw wrong(
          "has the unknown name \(value.name); it can have \(known.joined(separator: ", "))")
      }
      guard seen & 1 << place == 0 else { throw wrong("has \(value.name) twice") }
      seen |= 1 << place
      body(place, value)
    }
  }

  private func ranges(limit: Int) throws(OperationError) -> [(name: Range<Int>, value: Range<Int>)]
  {
    do { return try JSONSyntax.members(of: bytes, limit: limit) } catch {
      throw wrong("is not a JSON object: byte \(error.position): \(error.reason)")
    }
  }

  private func member(_ range: (name: Range<Int>, value: Range<Int>)) throws(OperationError) -> (
    name: String, value: JSONPart
  ) {
    let name: String = try JSONPart(range.name, of: self, .named("a name")).string()
    return (name, JSONPart(range.value, of: self, .member(name)))
  }
}
