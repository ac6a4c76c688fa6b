import GRPCWire
import JSON
import LogAPI
import LogOperations

/// The JSON of the book's service. Unknown names are refused: a misspelt one would else store an empty record.
enum BookText {
  typealias Parsed = Result<JSONValue, JSONValue.Malformed>

  /// The record in the body of `POST /`.
  static func record(_ body: Parsed) throws(OperationError) -> LogAPI.Record {
    let expected = "{\"record\": {\"value\": \"<base64>\"}}"
    let members = try members(member(body, "record", expected), ["value", "offset"], expected)
    guard case .string(let text)? = members["value"], let value = Base64.decode(text) else {
      throw .badBody(expected, "\"value\" is missing or not base64")
    }
    switch members["offset"] {
    // The book's clients always send 0.
    case nil, .null?, .number("0")?: break
    default:
      throw .badBody(
        expected,
        "it has an \"offset\": to append at an offset, use /v1/records/default?expectedOffset=")
    }
    var record = LogAPI.Record()
    record.value = value
    return record
  }

  /// The offset in the body of `GET /`.
  static func offset(_ body: Parsed) throws(OperationError) -> UInt64 {
    let expected = "{\"offset\": 0}, or the query ?offset=0"
    guard case .number(let text) = try member(body, "offset", expected), let offset = UInt64(text)
    else { throw .badBody(expected, "\"offset\" is not a number from 0 on") }
    return offset
  }

  /// The response to `GET /`, with its names in the order of the book.
  @Sendable static func answer(_ record: LogAPI.Record) -> String {
    let value = Base64.encode(record.value, isPadded: true)
    return "{\"record\":{\"value\":\"\(value)\",\"offset\":\(record.offset)}}"
  }

  /// The value of the only member of the body.
  private static func member(
    _ body: Parsed, _ name: String, _ expected: String
  ) throws(OperationError) -> JSONValue {
    switch body {
    case .success(let value):
      guard let member = try members(value, [name], expected)[name] else {
        throw .badBody(expected, "\"\(name)\" is missing")
      }
      return member
    case .failure(let error): throw .badBody(expected, "byte \(error.position): \(error.reason)")
    }
  }

  /// The members of an object by name. Names are compared by bytes.
  private static func members(
    _ value: JSONValue, _ known: [String], _ expected: String
  ) throws(OperationError) -> [String: JSONValue] {
    guard case .object(let members) = value else { throw .badBody(expected, "it is no object") }
    var found: [String: JSONValue] = [:]
    for member in members {
      guard let name = known.first(where: { $0.utf8.elementsEqual(member.name.utf8) }) else {
        throw .badBody(expected, "it has an unknown name")
      }
      guard found.updateValue(member.value, forKey: name) == nil else {
        throw .badBody(expected, "it has \"\(name)\" twice")
      }
    }
    return found
  }
}
