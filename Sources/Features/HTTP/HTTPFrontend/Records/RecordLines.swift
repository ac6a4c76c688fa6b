import GRPCWire
import Glibc
import JSON
import LogAPI
import LogOperations

/// Decodes NDJSON with one record on each line. What `?view=ndjson` returns is valid input, and so is the output of
/// `distlog-client consume --frame json`.
enum RecordLines {
  /// `bareString` is the number of the first line for which `isBareString` holds.
  typealias Parsed = (records: CheckedRecords, bareString: Int?)

  static let ambiguousString: OperationError = .badRequest(
    "in a log of JSON, a string needs \"encoding\": json keeps its quotes, and text stores the JSON inside it"
  )

  private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

  static func records(in body: UnsafeRawBufferPointer, for log: String, on core: LogServiceCore)
    throws(OperationError) -> Parsed
  {
    var bareString: Int?
    var records = CheckedRecords(core.validator)
    records.reserve(bytes: body.count)
    var decoded: OutputBuffer = OutputBuffer(capacity: 0)
    let lineEnd: UInt8 = body[...].prefix(before: 0x0A).count < body.count ? 0x0A : 0x0D
    var (rest, number) = (body[...], 0)
    while !rest.isEmpty {
      var line = rest.prefix(before: lineEnd)
      (rest, number) = (rest.dropFirst(line.count + 1), number + 1)
      // Files that were joined have one at the start of each.
      if line.starts(with: byteOrderMark) { line = line.dropFirst(byteOrderMark.count) }
      if line.allSatisfy({ $0 == 0x20 || $0 == 0x09 || $0 == 0x0D }) { continue }
      do throws(OperationError) {
        let text = JSONPart(bytes: UnsafeRawBufferPointer(rebasing: line), name: "the line")
        if try addIfSimple(text.bytes, to: &records, &decoded, mayBeBare: bareString != nil) {
          continue
        }
        var members: JSONMembers = try members(of: text)
        if !isCopy(members) { try checkPlace(in: members, is: log) }
        let ofJob: [Header] = try takeJobHeaders(from: &members)
        var record: Record = try record(members, of: text, maxHeaders: core.limits.headers)
        if !ofJob.isEmpty {
          record.headers += ofJob
          records.needsQueue = true
          try checkJob(record.headers)
        }
        try records.add(record)
        if bareString == nil, isBareString(members, record) { bareString = number }
      } catch {
        throw error.at(line: number)
      }
    }
    guard records.count > 0 else {
      throw .badRequest(
        "the body is empty: send a line such as {\"value\": \"text\"} for each record")
    }
    return (records, bareString)
  }

  /// Returns false, and adds nothing, unless the text is a `SimpleRecordLine`.
  ///
  /// - Parameter mayBeBare: whether to take a string without an encoding. The first one has to be found by `isBareString`.
  private static func addIfSimple(
    _ text: UnsafeRawBufferPointer, to records: inout CheckedRecords, _ decoded: inout OutputBuffer,
    mayBeBare: Bool
  ) throws(OperationError) -> Bool {
    guard let line = SimpleRecordLine(text),
      mayBeBare || line.isPrinted || line.value.encoding != nil || !line.value.isString,
      line.value.isString || !line.isPrinted
    else { return false }
    return try line.withRecord(implying: line.isPrinted ? .base64 : .text, in: &decoded) {
      record throws(OperationError) in try records.add(record)
    }
  }

  /// Whether a reader has printed the record. Then its members "log", "partition" and "offset" say where it was read.
  static func isCopy(_ members: JSONMembers) -> Bool {
    members["offset"] != nil && (members["encoding"] ?? members["term"] ?? members["time"]) != nil
  }

  /// Throws if the members of a new record ask for another place than the end of `log`.
  private static func checkPlace(in members: JSONMembers, is log: String) throws(OperationError) {
    if let named = members["log"]?.unlessNull,
      case let name = try named.string(),
      name.isEmpty || LogName.canonical(name) != LogName.canonical(log)
    {
      throw named.wrong("is not the log in the path: send a request for each log")
    }
    if let partition = members["partition"]?.unlessNull {
      throw partition.wrong("cannot choose one: write <log>@<partition> in the path")
    }
    if let offset = members["offset"]?.unlessNull ?? members["position"]?.unlessNull {
      throw offset.wrong("cannot place a record: use ?expectedOffset=")
    }
  }

  /// Whether a value may be meant as a JSON string, or as the text of a JSON value. That of an object or array is the latter.
  private static func isBareString(_ members: JSONMembers, _ record: Record) -> Bool {
    guard members["value"]?.isString == true, members["encoding"]?.unlessNull == nil,
      members["term"] == nil, let first = record.value.first(where: { $0 > 0x20 })
    else { return false }
    return first != UInt8(ascii: "{") && first != UInt8(ascii: "[")
  }

  static func record(_ members: JSONMembers, of line: JSONPart, maxHeaders: Int)
    throws(OperationError) -> Record
  {
    let isBase64: Bool = members["term"] != nil
    var record = Record()
    record.value = try value(in: members, of: line, isBase64)
    record.hasEmptyKey = try isSet(members["hasEmptyKey"])
    record.hasNullValue = try isSet(members["hasNullValue"])
    if let key = members["key"]?.unlessNull { record.key = try bytes(key, isBase64) }
    if let list = members["headers"]?.unlessNull {
      record.headers = try headers(list, limit: maxHeaders, isBase64)
    }
    for tag in try members["tags"]?.unlessNull?.elements(limit: maxHeaders) ?? [] {
      let value: [UInt8] = try tag.unlessNull == nil ? [] : bytes(tag, isBase64)
      guard !value.isEmpty else { throw tag.wrong("must not be empty") }
      record.headers.append(header("distlog-tag", value))
    }
    if let time = members["timestampUnixNano"] { record.timestampUnixNano = try time.number() }
    if let time = (members["time"] ?? members["timestamp"])?.unlessNull {
      guard let nanoseconds = (try? time.string()).flatMap(CalendarTime.parseAnyZone),
        nanoseconds > 0
      else {
        throw time.wrong(
          "must be a time after 1970 with its zone, such as \"2026-12-26T06:00:00+01:00\"")
      }
      guard [0, nanoseconds].contains(record.timestampUnixNano) else {
        throw time.wrong("differs from \"timestampUnixNano\": remove one of them")
      }
      record.timestampUnixNano = nanoseconds
    }
    guard !record.hasEmptyKey || record.key.isEmpty else {
      throw line.wrong("has both a key and \"hasEmptyKey\"")
    }
    return record
  }

  /// Only `term` marks a line of `distlog-client`. A "timestamp" may be a mistake for "time", in a line whose value is text.
  private static func members(of line: JSONPart) throws(OperationError) -> JSONMembers {
    let lacksTerm: Bool? = try? JSONSyntax.forEachMember(of: line.bytes) { name, _ in
      !UnsafeRawBufferPointer(rebasing: line.bytes[name]).equals(#""term""#)
    }
    if lacksTerm == false {
      return try line.members(
        "value", "key", "headers", "timestamp", "timestampUnixNano", "term", "offset",
        "hasEmptyKey", "hasNullValue", "log")
    }
    return try line.members(
      "value", "key", "headers", "time", "encoding", "offset", "hasEmptyKey", "hasNullValue",
      "log", "partition", "position", "id", "delay", "at", "tags")
  }

  static func header(_ name: String, _ value: [UInt8]) -> Header {
    var header = Header()
    (header.name, header.value) = (name, value)
    return header
  }

  private static func headers(_ list: JSONPart, limit: Int, _ isBase64: Bool)
    throws(OperationError) -> [Header]
  {
    guard list.isArray else {
      return try list.members(limit: limit).map { member throws(OperationError) in
        header(member.name, try member.value.unlessNull == nil ? [] : bytes(member.value, isBase64))
      }
    }
    return try list.elements(limit: limit).map { element throws(OperationError) in
      let members = try element.members("name", "value", "encoding", "hasNullValue")
      guard let name = members["name"] else { throw element.wrong("has no \"name\"") }
      var found = try header(name.string(), value(in: members, of: element, isBase64))
      found.hasNullValue = try isSet(members["hasNullValue"])
      return found
    }
  }

  private static func isSet(_ flag: JSONPart?) throws(OperationError) -> Bool {
    try flag?.unlessNull?.bool() ?? false
  }

  /// A key or the value of a header: by itself, or in an object with its encoding.
  private static func bytes(_ part: JSONPart, _ isBase64: Bool) throws(OperationError) -> [UInt8] {
    try value(
      in: part.isObject ? part.members("value", "encoding") : JSONMembers(all: [("value", part)]),
      of: part, isBase64)
  }

  private static func value(in members: JSONMembers, of object: JSONPart, _ isBase64: Bool)
    throws(OperationError) -> [UInt8]
  {
    if try isSet(members["hasNullValue"]) {
      guard members["value"]?.unlessNull?.bytes.elementsEqual("\"\"".utf8) ?? true else {
        throw object.wrong("has both a value and \"hasNullValue\"")
      }
      return []
    }
    guard let value = members["value"] else { throw object.wrong("has no \"value\"") }
    let implied: String = isBase64 ? "base64" : value.isString ? "text" : "json"
    switch try members["encoding"]?.unlessNull?.string() ?? implied {
    case "json": return Array(value.bytes)
    case "text": return Array(try value.string().utf8)
    case "base64":
      guard let bytes = Base64.decode(try value.string()) else {
        throw value.wrong("is not base64")
      }
      return bytes
    default: throw .badRequest("\"encoding\" must be json, text or base64")
    }
  }
}

extension Slice<UnsafeRawBufferPointer> {
  /// The bytes before the first `byte`; all if there is none.
  fileprivate func prefix(before byte: UInt8) -> Self {
    guard let start = UnsafeRawBufferPointer(rebasing: self).baseAddress,
      let found = memchr(start, Int32(byte), count)
    else { return self }
    return prefix(UnsafeRawPointer(found) - start)
  }
}

extension OperationError {
  /// This error, for a line of the body.
  func at(line number: Int) -> OperationError {
    var report: ErrorReport = report
    report.message = "line \(number): \(report.message)"
    report.metadata.append(("line", "\(number)"))
    return .reported(report)
  }
}
