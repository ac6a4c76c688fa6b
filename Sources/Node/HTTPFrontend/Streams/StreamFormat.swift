import ClusterProtocol
import GRPCWire
import JSON
import LogAPI
import LogOperations
import LogState

/// Writes records as the body of a response, or as server-sent events.
struct StreamFormat {
  private enum Kind {
    /// The values, one after the other.
    case bytes
    /// The values as a JSON array (section 9.1).
    case values
    /// This and the following have whole records (`RecordText`).
    case array
    case lines
    case events
  }

  private let kind: Kind
  private let records: RecordText
  let contentType: String
  /// Whether the data of events is base64 (section 5.8).
  let usesBase64: Bool

  /// - Parameter contentType: that of the log.
  init(_ query: StreamQuery, contentType: String) {
    let type = MediaType.essence(of: contentType)
    let isJSON = type == "application/json"
    kind =
      switch query.view {
      case nil: isJSON ? .values : .bytes
      case _ where query.mode == .sse: .events
      case .records: .array
      case .ndjson: .lines
      }
    records = RecordText(preferring: query.encoding, in: type)
    self.contentType = query.view?.contentType ?? (isJSON ? type : contentType)
    usesBase64 = kind == .bytes && !type.hasPrefix("text/")
  }

  /// Whether the data of events is the text in the records.
  var isPlainText: Bool { kind == .bytes && !usesBase64 }

  /// The same for two formats of a log if they write the same events.
  var number: Int {
    kind != .events ? 0 : records.preferred == .json ? 1 : records.preferred == .text ? 2 : 3
  }

  func write(
    _ record: RecordView, at offset: UInt64, of log: LogSource, isFirst: Bool,
    to body: inout OutputBuffer
  ) {
    if kind == .values || kind == .array { body.append(UInt8(ascii: isFirst ? "[" : ",")) }
    switch kind {
    case .bytes: body.append(record.value)
    case .values where JSONSyntax.isValid(record.value): body.append(record.value)
    case .values where record.value.isEmpty: body.append("null")
    // Kafka's producers and dead letters can have such a value. As it is, it could break the array, or pass for several.
    case .values:
      body.append("{\"$base64\":\"")
      body.appendBase64(record.value)
      body.append("\"}")
    case .array: records.write(record, at: offset, to: &body)
    case .lines:
      records.write(record, at: offset, to: &body)
      body.append("\n")
    case .events:
      body.append("id: \(StreamOffset.eventID(before: log.withHistory(offset + 1)))\ndata: ")
      records.write(record, at: offset, to: &body)
      body.append("\n\n")
    }
  }

  /// Completes a body with `count` records.
  func end(_ count: Int, _ body: inout OutputBuffer) {
    if kind == .values || kind == .array { body.append(count == 0 ? "[]" : "]") }
  }

  /// Writes a body as the protocol's event "data".
  func writeEvent(_ body: UnsafeRawBufferPointer, to event: inout OutputBuffer) {
    event.append("event: data\ndata: ")
    if usesBase64 {
      event.appendBase64(body)
    } else {
      // CR, LF and CR LF all end a line of SSE. Without "data: " after each, a record could forge events.
      var start = 0
      for place in body.indices where body[place] == 0x0A || body[place] == 0x0D {
        event.append(UnsafeRawBufferPointer(rebasing: body[start..<place]))
        start = place + 1
        if body[place] == 0x0D || place == 0 || body[place - 1] != 0x0D { event.append("\ndata: ") }
      }
      event.append(UnsafeRawBufferPointer(rebasing: body[start...]))
    }
    event.append("\n\n")
  }
}

extension LogServiceCore {
  /// Whether a log has a content type of JSON, as far as this server knows.
  func holdsJSON(_ name: String) -> Bool {
    guard let log = try? log(named: name) else { return false }
    return log.settings.holdsJSON
  }
}

/// Writes a record as one line of JSON.
struct RecordText {
  /// A value that cannot be written in one encoding gets the next.
  enum Encoding: String {
    case json
    case text
    case base64
  }

  let preferred: Encoding

  /// - Parameter type: the log's media type, without parameters.
  init(preferring encoding: Encoding?, in type: String) {
    preferred = encoding ?? (type == "application/json" || type.hasSuffix("+json") ? .json : .text)
  }

  /// - Parameter members: further ones, each with a comma after it.
  func write(
    _ record: RecordView, at offset: UInt64, members: String = "", to line: inout OutputBuffer
  ) {
    line.append("{")
    line.append(members)
    writeMembers(record, at: offset, to: &line)
    line.append("}")
  }

  func writeMembers(_ record: RecordView, at offset: UInt64, to line: inout OutputBuffer) {
    line.append("\"offset\":")
    line.append(String(offset))
    line.append(",\"time\":\"")
    line.append(CalendarTime.format(record.timestamp))
    line.append("\",")
    let others = preferred == .base64 ? Encoding.base64 : .text
    if !record.key.isEmpty {
      line.append("\"key\":{")
      Self.write(record.key, as: others, to: &line)
      line.append("},")
    }
    if record.hasEmptyKey { line.append("\"hasEmptyKey\":true,") }
    if record.hasNullValue { line.append("\"hasNullValue\":true,") }
    for (place, header) in record.headerViews.enumerated() {
      line.append(place == 0 ? "\"headers\":[{\"name\":" : "{\"name\":")
      Self.quote(header.name, to: &line)
      line.append(",")
      if header.hasNullValue { line.append("\"hasNullValue\":true,") }
      Self.write(header.value, as: others, to: &line)
      line.append(place == record.headerCount - 1 ? "}]," : "},")
    }
    Self.write(record.value, as: preferred, to: &line)
  }

  /// Writes the members "encoding" and "value".
  private static func write(
    _ bytes: UnsafeRawBufferPointer, as encoding: Encoding, to line: inout OutputBuffer
  ) {
    if encoding == .json, JSONSyntax.isValid(bytes) {
      line.append("\"encoding\":\"json\",\"value\":")
      // In JSON, a line can end only between tokens.
      copy(bytes, to: &line, where: { $0 == 0x0A || $0 == 0x0D }, as: { _ in " " })
    } else if encoding != .base64, bytes.allSatisfy({ $0 >= 0x20 || isEscaped($0) }), bytes.isUTF8 {
      line.append("\"encoding\":\"text\",\"value\":")
      quote(bytes, to: &line)
    } else {
      line.append("\"encoding\":\"base64\",\"value\":\"")
      line.appendBase64(bytes)
      line.append("\"")
    }
  }

  private static func isEscaped(_ byte: UInt8) -> Bool {
    byte == 0x22 || byte == 0x5C || byte == 0x0A || byte == 0x0D || byte == 0x09
  }

  /// - Parameter text: UTF-8.
  private static func quote(_ text: UnsafeRawBufferPointer, to line: inout OutputBuffer) {
    line.append("\"")
    copy(text, to: &line, where: { $0 < 0x20 || $0 == 0x22 || $0 == 0x5C }) {
      switch $0 {
      case 0x0A: #"\n"#
      case 0x0D: #"\r"#
      case 0x09: #"\t"#
      case 0x22: #"\""#
      case 0x5C: #"\\"#
      default: ($0 < 0x10 ? #"\u000"# : #"\u00"#) + String($0, radix: 16)
      }
    }
    line.append("\"")
  }

  @inline(__always)
  private static func copy(
    _ bytes: UnsafeRawBufferPointer, to line: inout OutputBuffer, where isReplaced: (UInt8) -> Bool,
    as replacement: (UInt8) -> String
  ) {
    var start = 0
    for place in bytes.indices where isReplaced(bytes[place]) {
      line.append(UnsafeRawBufferPointer(rebasing: bytes[start..<place]))
      line.append(replacement(bytes[place]))
      start = place + 1
    }
    line.append(UnsafeRawBufferPointer(rebasing: bytes[start...]))
  }
}
