internal import JSON
internal import Protobuf

/// The members of a JSON object, by name.
struct JSONFields {
  private let values: WireMap<JSONValue>

  /// nil if `value` is not an object, or if two members have the same name: another program might use the other value.
  init?(_ value: JSONValue) {
    guard case .object(let members) = value else { return nil }
    values = WireMap(members.map { ($0.name, $0.value) })
    guard values.count == members.count else { return nil }
  }

  init?(parsing text: [UInt8]) {
    guard let value = text.withUnsafeBytes({ try? JSONValue(parsing: $0) }) else { return nil }
    self.init(value)
  }

  subscript(name: String) -> JSONValue? { values[name] }

  func string(_ name: String) -> String? {
    guard case .string(let text)? = values[name] else { return nil }
    return text
  }

  /// A time (RFC 7519 section 2: NumericDate) in whole seconds. nil if the member is missing, is not a number, or does not
  /// fit into 64 bits.
  func seconds(_ name: String, rounded rule: FloatingPointRoundingRule) -> Int64? {
    guard case .number(let text)? = values[name] else { return nil }
    return Int64(text) ?? Double(text).flatMap { Int64(exactly: $0.rounded(rule)) }
  }

  /// The bytes of a member in base64url; empty if it is missing or malformed.
  func bytes(_ name: String) -> [UInt8] {
    string(name).flatMap { Base64URL.decode($0.utf8) } ?? []
  }
}
