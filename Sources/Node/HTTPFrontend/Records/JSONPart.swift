import JSON
import LogOperations

/// A JSON value in the body of a request, as its client has written it. Valid as long as the body's bytes are.
struct JSONPart {
  let bytes: UnsafeRawBufferPointer
  /// Names the value in errors.
  let name: String

  var isString: Bool { bytes.first == UInt8(ascii: "\"") }
  var isObject: Bool { bytes.first == UInt8(ascii: "{") }
  var isArray: Bool { bytes.first == UInt8(ascii: "[") }
  var unlessNull: JSONPart? { bytes.elementsEqual("null".utf8) ? nil : self }

  func wrong(_ why: String) -> OperationError { .badRequest("\(name) \(why)") }

  func string() throws(OperationError) -> String {
    guard isString else { throw wrong("must be a string") }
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
    return found.enumerated().map { part($1, "\(name)[\($0)]") }
  }

  /// The members of an object, in order; `limit` + 1 of them if there are more.
  func members(limit: Int) throws(OperationError) -> [(name: String, value: JSONPart)] {
    let found: [(name: Range<Int>, value: Range<Int>)]
    do { found = try JSONSyntax.members(of: bytes, limit: limit) } catch {
      throw wrong("is not a JSON object: byte \(error.position): \(error.reason)")
    }
    return try found.map { member throws(OperationError) in
      let name = try part(member.name, "a name").string()
      return (name, part(member.value, JSONText.quoted(String(name.unicodeScalars.prefix(64)))))
    }
  }

  /// The members of an object by name. Other names are refused, so that a misspelt one loses no data.
  func members(_ known: String...) throws(OperationError) -> [String: JSONPart] {
    var found: [String: JSONPart] = [:]
    for (name, value) in try members(limit: known.count) {
      guard known.contains(where: { $0.utf8.elementsEqual(name.utf8) }) else {
        throw wrong(
          "has the unknown name \(value.name); it can have \(known.joined(separator: ", "))")
      }
      guard found.updateValue(value, forKey: name) == nil else {
        throw wrong("has \(value.name) twice")
      }
    }
    return found
  }

  private func part(_ range: Range<Int>, _ name: String) -> JSONPart {
    JSONPart(bytes: UnsafeRawBufferPointer(rebasing: bytes[range]), name: name)
  }
}
