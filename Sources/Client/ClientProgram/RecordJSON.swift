package import DistlogClient
internal import GRPCWire
package import JSON

internal import enum LogAPI.LogName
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
  /// All accepted member names. `log`, `offset` and `term`, which `consume` prints, say where a record was read.
  private static let recordNames =
    ["value", "key", "headers", "offset", "term", "type", "log"] + timeNames + emptyKeyNames
    + nullValueNames + ["tags"] + JobJSON.names
  private static let emptyKeyNames = ["hasEmptyKey", "has_empty_key"]
  private static let nullValueNames = ["hasNullValue", "has_null_value"]

  /// Parses a record from one JSON object. Numbers may be quoted. Throws if a member is unknown or repeated, because
  /// ignoring it would silently lose data.
  ///
  /// - Parameters:
  ///   - job: the id and the due time of a record without its own.
  ///   - log: the log that the command names; empty if it names none.
  ///   - encoding: shared by the lines of a run.
  package static func read(
    _ bytes: UnsafeRawBufferPointer, job: JobFields = JobFields(), log: String = "",
    encoding: LineEncoding = LineEncoding()
  ) throws(Unreadable) -> Record {
    var record: Record
    let member: (String) throws(Unreadable) -> JSONValue?
    let allowsText: Bool = encoding.allowsText
    do throws(Unreadable) {
      let (plain, json) = try readPlain(bytes, encoding)
      record = plain
      member = { name throws(Unreadable) in json[name] }
    } catch {
      guard let view = RecordsViewJSON(bytes, impliesEncoding: allowsText), view.isOfHTTP
      else { throw error }
      if view.text("encoding") == nil { encoding.noteLineOfHTTP() }
      record = try view.record(allowing: ["tags"])
      member = view.value
    }
    try checkPlace(member, log: log)
    try checkFlags(of: record)
    record.headers += try tags(member("tags"))
    let fields: JobFields = try JobJSON.fields(member, defaults: job)
    return fields.isEmpty ? record : record.asJob(fields)
  }

  /// Throws if the line asks for another place than `log`. A line with an offset is the output of a read, and may be
  /// copied to any log that the command names.
  private static func checkPlace(
    _ member: (String) throws(Unreadable) -> JSONValue?, log: String
  ) throws(Unreadable) {
    let isRead: Bool = try member("offset") != nil
    if !isRead, try member("partition") != nil {
      throw Unreadable(
        reason: "a line cannot choose its \"partition\"", isUsage: true,
        hint: "use --log NAME@N, or --partitioner")
    }
    guard let named = try member("log"), named != .null, !isRead || log.isEmpty else { return }
    let target: String = LogName.meant(by: log)
    if case .string(let name) = named, LogName.canonical(name) == target { return }
    throw Unreadable(
      reason: "\"log\" names another log than \"\(target)\", to which this command writes",
      isUsage: true, hint: "run `produce --log NAME` for each log, with that log's lines")
  }

  /// Like an id, a tag is text in any encoding.
  private static func tags(_ member: JSONValue?) throws(Unreadable) -> [Record.Header] {
    guard let member, member != .null else { return [] }
    let wrong: Unreadable = Unreadable(
      reason: "\"tags\" must be an array of texts that are not empty",
      hint: "write \"tags\":[\"vip\"]")
    guard case .array(let tags) = member else { throw wrong }
    return try tags.map { tag throws(Unreadable) in
      guard case .string(let text) = tag, !text.isEmpty else { throw wrong }
      return Record.Header(tag: text)
    }
  }

  /// Throws if a flag says that a field has no bytes, but it has some.
  private static func checkFlags(of record: Record) throws(Unreadable) {
    let isNullWithBytes: Bool =
      record.hasNullValue && !record.value.isEmpty
      || record.headers.contains { $0.hasNullValue && !$0.value.isEmpty }
    guard isNullWithBytes || record.hasEmptyKey && !record.key.isEmpty else { return }
    throw Unreadable(
      reason: isNullWithBytes
        ? "\"hasNullValue\" stands beside a value" : "\"hasEmptyKey\" stands beside a key",
      isUsage: true, hint: "leave one of them out")
  }

  /// Reads a line that names no encoding.
  private static func readPlain(_ bytes: UnsafeRawBufferPointer, _ encoding: LineEncoding)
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
      throw Unreadable(reason: "\(error.reason), at byte \(error.position)")
    }
    guard case .object(let members) = json else {
      throw Unreadable(reason: "the line is not a JSON object")
    }
    try check(members.lazy.map(\.name), recordNames, in: "a record")
    try checkType(json["type"])
    try encoding.inspect(json)
    let isPrinted: Bool = json["term"] != nil
    func content(_ value: JSONValue?, _ field: String) throws(Unreadable) -> [UInt8] {
      try encoding.bytes(of: value, in: field, isPrinted: isPrinted)
    }
    var record = Record(value: try content(json["value"], "value"))
    record.key = try content(json["key"], "key")
    let times = timeNames.compactMap { json[$0] }
    guard times.count < 2 else {
      throw Unreadable(reason: "the timestamp appears more than once", isUsage: true)
    }
    record.timestamp = try time(times.first, isNanoseconds: json["timestamp"] == nil)
    record.headers = try headers(json["headers"], content)
    record.hasEmptyKey = try flag(emptyKeyNames, of: json)
    record.hasNullValue = try flag(nullValueNames, of: json)
    guard json["value"] != .null || record.hasNullValue else {
      throw Unreadable(
        reason: "a \"value\" of null may mean an empty value, or the deletion of the key",
        isUsage: true, hint: "write \"value\":\"\", or \"hasNullValue\":true for a tombstone")
    }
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
      var name: String { JSONText.quoted(member) }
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
      guard let bytes = Base64.decode(text, alphabet: .either) else {
        throw Unreadable(reason: "\"\(name)\" is not base64")
      }
      return bytes
    default: throw Unreadable(reason: "\"\(name)\" is not a string")
    }
  }

  /// - Parameter isNanoseconds: if false, a number's unit follows from its digits, as in `--timestamp`.
  static func time(_ value: JSONValue?, isNanoseconds: Bool = false) throws(Unreadable) -> UInt64 {
    switch value {
    case nil, .null: return 0
    case .number(let text), .string(let text):
      if let count = UInt64(text) {
        if isNanoseconds { return count }
        if case .at(let nanoseconds)? = TimePoint.parse(text) { return nanoseconds }
      }
      // Reject the date 1970-01-01T00:00:00Z: a timestamp of 0 in a request means "now".
      if let nanoseconds = CalendarTime.parse(text)
        ?? CalendarTime.parse(TimePoint.asRFC3339(text)), nanoseconds > 0
      {
        return nanoseconds
      }
    default: break
    }
    throw Unreadable(
      reason: "the timestamp must be a whole count since 1970, or RFC 3339 and after 1970-01-01",
      hint: "a time needs its zone, as in \"2026-01-31T12:00:00Z\"")
  }

  private static func headers(
    _ value: JSONValue?, _ content: (JSONValue?, String) throws(Unreadable) -> [UInt8]
  ) throws(Unreadable) -> [Record.Header] {
    switch value {
    case nil, .null: return []
    case .array(let values):
      var headers: [Record.Header] = []
      for value in values {
        guard case .object(let members) = value, case .string(let name)? = value["name"] else {
          throw Unreadable(reason: "a header has no \"name\"")
        }
        try check(members.lazy.map(\.name), ["name", "value"] + nullValueNames, in: "a header")
        headers.append(.init(name: name, value: try content(value["value"], "headers.value")))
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
    output.append(literal: "{")
    if let log {
      output.append(literal: "\"log\":")
      output.appendQuoted(log)
      output.append(literal: ",")
    }
    output.append(literal: "\"offset\":")
    output.append(decimal: record.offset)
    output.append(literal: ",\"timestamp\":\"")
    output.append(time: record.timestamp)
    output.append(literal: "\"")
    if !record.key.isEmpty {
      output.append(literal: ",\"key\":\"")
      output.appendBase64(record.key)
      output.append(literal: "\"")
    }
    if record.hasEmptyKey { output.append(",\"hasEmptyKey\":true") }
    if record.hasNullValue { output.append(",\"hasNullValue\":true") }
    if !headers.isEmpty {
      output.append(",\"headers\":[")
      for (index, header) in headers.enumerated() {
        output.append(index == 0 ? "{\"name\":" : ",{\"name\":")
        output.appendQuoted(header.name)
        if header.hasNullValue { output.append(",\"hasNullValue\":true") }
        output.append(",\"value\":\"")
        header.value.withUnsafeBytes { output.appendBase64($0) }
        output.append("\"}")
      }
      output.append("]")
    }
    output.append(literal: ",\"term\":")
    output.append(decimal: record.term)
    output.append(literal: ",\"value\":\"")
    output.appendBase64(record.value)
    output.append(literal: "\"}")
  }
}
