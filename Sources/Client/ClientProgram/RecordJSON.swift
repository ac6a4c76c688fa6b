package import DistlogClient
internal import GRPCWire
internal import Glibc
package import JSON

internal import enum LogAPI.TimePoint

/// Converts records from and to JSON, with bytes in base64. Also reads the protobuf JSON form of log.v1.Record,
/// and the records view of the HTTP port.
package enum RecordJSON {
  /// The reason why a line is not a valid record.
  package struct Unreadable: Error, Equatable, Sendable {
    package var reason: String
    /// Whether the line is valid JSON with members that a record cannot have. The exit code is then 64, not 74.
    package var isUsage = false
    package var hint: String?
  }

  /// Accepted names of the timestamp: two from the protobuf JSON form, and the one that `consume` prints.
  private static let timeNames = ["timestampUnixNano", "timestamp_unix_nano", "timestamp"]
  /// All accepted member names. `log`, `offset` and `term`, which `consume` prints, are accepted and ignored.
  private static let recordNames =
    ["value", "key", "headers", "offset", "term", "type", "log"] + timeNames + emptyKeyNames
    + nullValueNames + JobJSON.names
  private static let emptyKeyNames = ["hasEmptyKey", "has_empty_key"]
  private static let nullValueNames = ["hasNullValue", "has_null_value"]

  /// In 1973. A smaller number is more likely a count of seconds, milliseconds or microseconds.
  private static let earliestPlausible: UInt64 = 100_000_000_000_000_000

  /// Whether records are printed in the deprecated form of version 0.3: with `timestampUnixNano`, and numbers as
  /// strings. One form cannot have both timestamps, because `produce` refuses such a line.
  package static let usesOldForm =
    getenv("DISTLOG_RECORD_JSON").map { String(cString: $0) } == "0.3"

  /// Parses a record from one JSON object. Numbers may be quoted. Throws if a member is unknown or repeated, because
  /// ignoring it would silently lose data.
  ///
  /// - Parameters:
  ///   - job: the id and the due time of a record without its own.
  ///   - warn: called if the line is valid, but probably meant otherwise. The text begins with the member's name.
  ///   - onBase64: gets a valid line that names no encoding.
  package static func read(
    _ bytes: UnsafeRawBufferPointer, job: JobFields = JobFields(),
    warn: (String) -> Void = { _ in },
    onBase64: (JSONValue) -> Void = { _ in }
  ) throws(Unreadable) -> Record {
    do {
      let (record, json) = try readBase64(bytes, warn: warn)
      let fields: JobFields = try JobJSON.fields({ json[$0] }, defaults: job, warn: warn)
      warnOfPlace(has: { json[$0] != nil }, warn)
      onBase64(json)
      return fields.isEmpty ? record : record.asJob(fields)
    } catch {
      guard let view = RecordsViewJSON(bytes) else { throw error }
      warnOfPlace(has: { view.text($0) != nil }, warn)
      let record: Record = try view.record()
      let fields: JobFields = try JobJSON.fields(view.value, defaults: job, warn: warn)
      return fields.isEmpty ? record : record.asJob(fields)
    }
  }

  /// A line with an offset is the output of a read. In any other, these members are meant to choose where it goes.
  private static func warnOfPlace(has: (String) -> Bool, _ warn: (String) -> Void) {
    guard !has("offset") else { return }
    if has("log") { warn("\"log\" has no effect: use --log") }
    if has("partition") { warn("\"partition\" has no effect: use --log NAME@N, or --partitioner") }
  }

  private static func readBase64(_ bytes: UnsafeRawBufferPointer, warn: (String) -> Void)
    throws(Unreadable) -> (Record, JSONValue)
  {
    guard bytes.first != UInt8(ascii: "[") else {
      throw Unreadable(
        reason: "the line is not a JSON object, but begins an array",
        hint: "`jq -c '.[]'` prints one object per line")
    }
    let json: JSONValue
    do {
      json = try JSONValue(parsing: bytes)
    } catch {
      if bytes.prefix(4).contains(0) {
        throw Unreadable(
          reason: "the input is not UTF-8, but may be UTF-16",
          hint: "convert it with `iconv -f UTF-16 -t UTF-8`")
      }
      throw Unreadable(reason: "\(error.reason), at byte \(error.position)")
    }
    guard case .object(let members) = json else {
      throw Unreadable(reason: "the line is not a JSON object")
    }
    try check(members.lazy.map(\.name), recordNames, in: "a record")
    try checkType(json["type"])
    var record = Record(value: try base64(json["value"], "value"))
    record.key = try base64(json["key"], "key")
    let times = timeNames.compactMap { json[$0] }
    guard times.count < 2 else {
      throw Unreadable(reason: "the timestamp appears more than once", isUsage: true)
    }
    record.timestamp = try time(times.first)
    if (1..<earliestPlausible).contains(record.timestamp) {
      switch json["timestamp"] {
      case .number(let text)?, .string(let text)?:
        guard UInt64(text) != nil else { break }
        warn(
          "\"timestamp\" counts nanoseconds, so \(text) is \(CalendarTime.format(record.timestamp));"
            + " write nanoseconds, or a time such as \"2026-01-31T12:00:00Z\"")
      default: break
      }
    }
    record.headers = try headers(json["headers"])
    record.hasEmptyKey = try flag(emptyKeyNames, of: json)
    record.hasNullValue = try flag(nullValueNames, of: json)
    return (record, json)
  }

  private static func flag(_ names: [String], of object: JSONValue) throws(Unreadable) -> Bool {
    let values = names.compactMap { object[$0] }
    guard values.count < 2 else {
      throw Unreadable(reason: "\"\(names[0])\" appears more than once", isUsage: true)
    }
    return try flag(values.first, names[0])
  }

  static func flag(_ value: JSONValue?, _ name: String) throws(Unreadable) -> Bool {
    switch value {
    case nil, .null: return false
    case .bool(let isSet): return isSet
    default: throw Unreadable(reason: "\"\(name)\" must be true or false")
    }
  }

  static func check(
    _ members: some Sequence<String>, _ names: [String], in what: String
  ) throws(Unreadable) {
    var seen: [String] = []
    for member in members {
      let name = JSONText.quoted(member)
      guard names.contains(member) else {
        throw Unreadable(
          reason: "\(name) is not a member of \(what)", isUsage: true,
          hint: "valid members are \(names.joined(separator: ", "))")
      }
      guard !seen.contains(member) else {
        throw Unreadable(reason: "\(name) appears more than once", isUsage: true)
      }
      seen.append(member)
    }
  }

  /// Throws if `type` is given and not 0: clients can write only data records, which have type 0.
  private static func checkType(_ value: JSONValue?) throws(Unreadable) {
    switch value {
    case nil, .null, .number("0"), .string("0"): return
    default: throw Unreadable(reason: "\"type\" can only be 0", isUsage: true)
    }
  }

  static func base64(_ value: JSONValue?, _ name: String) throws(Unreadable) -> [UInt8] {
    switch value {
    case nil, .null: return []
    case .string(let text):
      // Parsers of the protobuf JSON form must also accept the URL-safe base64 alphabet.
      let standard =
        text.utf8.contains(where: { $0 == 0x2D || $0 == 0x5F })
        ? String(text.map { $0 == "-" ? "+" : $0 == "_" ? "/" : $0 }) : text
      guard let bytes = Base64.decode(standard) else {
        throw Unreadable(reason: "\"\(name)\" is not base64")
      }
      return bytes
    default: throw Unreadable(reason: "\"\(name)\" is not a base64 string")
    }
  }

  static func time(_ value: JSONValue?) throws(Unreadable) -> UInt64 {
    switch value {
    case nil, .null: return 0
    case .number(let text):
      if let nanoseconds = UInt64(text) { return nanoseconds }
    case .string(let text):
      if let nanoseconds = UInt64(text) { return nanoseconds }
      // Reject the date 1970-01-01T00:00:00Z: a timestamp of 0 in a request means "now".
      if let nanoseconds = CalendarTime.parse(text)
        ?? CalendarTime.parse(TimePoint.asRFC3339(text)), nanoseconds > 0
      {
        return nanoseconds
      }
    default: break
    }
    throw Unreadable(
      reason: "the timestamp must be nanoseconds since 1970, or RFC 3339 and after 1970-01-01",
      hint: "a time needs its zone, as in \"2026-01-31T12:00:00Z\"")
  }

  private static func headers(_ value: JSONValue?) throws(Unreadable) -> [Record.Header] {
    switch value {
    case nil, .null: return []
    case .array(let values):
      var headers: [Record.Header] = []
      for value in values {
        guard case .object(let members) = value, case .string(let name)? = value["name"] else {
          throw Unreadable(reason: "a header has no \"name\"")
        }
        try check(members.lazy.map(\.name), ["name", "value"] + nullValueNames, in: "a header")
        headers.append(.init(name: name, value: try base64(value["value"], "headers.value")))
        headers[headers.count - 1].hasNullValue = try flag(nullValueNames, of: value)
      }
      return headers
    default: throw Unreadable(reason: "\"headers\" is not an array")
    }
  }

  /// Appends a record as one JSON object, without a newline. An empty key and empty headers are omitted.
  package static func write(
    _ record: borrowing RecordView, headers: [Record.Header], log: String? = nil,
    to output: inout OutputBuffer
  ) {
    output.append(log.map { "{\"log\":\(JSONText.quoted($0))," } ?? "{")
    if usesOldForm {
      output.append("\"offset\":\"\(record.offset)\",\"timestampUnixNano\":\"\(record.timestamp)\"")
    } else {
      let time = CalendarTime.format(record.timestamp)
      output.append("\"offset\":\(record.offset),\"timestamp\":\"\(time)\"")
    }
    if !record.key.isEmpty {
      output.append(",\"key\":\"")
      output.appendBase64(record.key)
      output.append("\"")
    }
    if record.hasEmptyKey { output.append(",\"hasEmptyKey\":true") }
    if record.hasNullValue { output.append(",\"hasNullValue\":true") }
    if !headers.isEmpty {
      output.append(",\"headers\":[")
      for (index, header) in headers.enumerated() {
        output.append(index == 0 ? "{\"name\":" : ",{\"name\":")
        output.append(JSONText.quoted(header.name))
        if header.hasNullValue { output.append(",\"hasNullValue\":true") }
        output.append(",\"value\":\"")
        header.value.withUnsafeBytes { output.appendBase64($0) }
        output.append("\"}")
      }
      output.append("]")
    }
    let quote = usesOldForm ? "\"" : ""
    output.append(",\"term\":\(quote)\(record.term)\(quote),\"value\":\"")
    output.appendBase64(record.value)
    output.append("\"}")
  }
}
