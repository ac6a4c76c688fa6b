import TextFormats

/// Builds the text of one JSON object (RFC 8259). Members appear in the order in which they are given; nil adds none.
package struct JSONObject: ExpressibleByDictionaryLiteral {
  private var members: [String] = []

  package init() {}

  package init(dictionaryLiteral members: (String, (any JSONConvertible)?)...) {
    for (name, value) in members { set(name, value) }
  }

  package mutating func set(_ name: String, _ value: (any JSONConvertible)?) {
    if let value { members.append(JSONText.quoted(name) + ":" + value.jsonText) }
  }

  package mutating func set(_ name: String, time: UInt64) { set(name, JSONTime(time)) }

  package mutating func set(_ name: String, base64 bytes: [UInt8]) {
    set(name, Base64.encode(bytes, isPadded: true))
  }

  package var text: String { "{" + members.joined(separator: ",") + "}" }
}

/// What a member of a `JSONObject` can be.
package protocol JSONConvertible {
  var jsonText: String { get }
}

/// A time, given in nanoseconds since 1970, in RFC 3339 format; 0 gives null.
package struct JSONTime: JSONConvertible {
  package let jsonText: String

  package init(_ time: UInt64) {
    jsonText = time == 0 ? "null" : JSONText.quoted(CalendarTime.format(time))
  }
}

extension JSONObject: JSONConvertible {
  package var jsonText: String { text }
}

extension String: JSONConvertible {
  package var jsonText: String { JSONText.quoted(self) }
}

extension Array: JSONConvertible where Element: JSONConvertible {
  package var jsonText: String { "[" + map(\.jsonText).joined(separator: ",") + "]" }
}

// Swift prints these as JSON does.
extension JSONConvertible where Self: LosslessStringConvertible {
  package var jsonText: String { description }
}

extension Bool: JSONConvertible {}
extension Double: JSONConvertible {}
extension Int: JSONConvertible {}
extension Int32: JSONConvertible {}
extension Int64: JSONConvertible {}
extension UInt32: JSONConvertible {}
extension UInt64: JSONConvertible {}
