/// Builds the text of one JSON object (RFC 8259). Members appear in the order of the calls.
package struct JSONObject {
  private var members: [String] = []

  package init() {}

  package mutating func set(_ name: String, _ value: String) {
    raw(name, JSONText.quoted(value))
  }

  package mutating func set(_ name: String, _ value: Bool) { raw(name, value ? "true" : "false") }

  package mutating func set(_ name: String, _ value: some Numeric) { raw(name, "\(value)") }

  /// Adds a time, given in nanoseconds since 1970, in RFC 3339 format; 0 gives null.
  package mutating func set(_ name: String, time: UInt64) {
    raw(name, time == 0 ? "null" : JSONText.quoted(CalendarTime.format(time)))
  }

  /// Adds a time, and also the deprecated member of version 0.3: `<name>UnixNano`, with the nanoseconds as a string.
  package mutating func set(_ name: String, timeAndUnixNano time: UInt64) {
    set(name, time: time)
    set(name + "UnixNano", String(time))
  }

  package mutating func set(_ name: String, _ value: JSONObject) { raw(name, value.text) }

  package mutating func set(_ name: String, _ values: [JSONObject]) {
    raw(name, "[" + values.map(\.text).joined(separator: ",") + "]")
  }

  package mutating func set(_ name: String, _ values: [String]) {
    raw(name, "[" + values.map { JSONText.quoted($0) }.joined(separator: ",") + "]")
  }

  private mutating func raw(_ name: String, _ value: String) {
    members.append(JSONText.quoted(name) + ":" + value)
  }

  package var text: String { "{" + members.joined(separator: ",") + "}" }
}
