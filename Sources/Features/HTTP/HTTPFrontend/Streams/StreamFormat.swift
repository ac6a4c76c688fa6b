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
      body.append(literal: "\n")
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
      while let place = body.firstLineEnd(from: start) {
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
    line.append(literal: "{")
    if !members.isEmpty { line.append(members) }
    writeMembers(record, at: offset, to: &line)
    line.append(literal: "}")
  }

  func writeMembers(_ record: RecordView, at offset: UInt64, to line: inout OutputBuffer) {
    line.append(literal: "\"offset\":")
    line.append(decimal: offset)
    line.append(literal: ",\"time\":\"")
    line.append(time: record.timestamp)
    line.append(literal: "\",")
    let others = preferred == .base64 ? Encoding.base64 : .text
    if !record.key.isEmpty {
      line.append(literal: "\"key\":{")
      Self.write(record.key, as: others, to: &line)
      line.append(literal: "},")
    }
    if record.hasEmptyKey { line.append("\"hasEmptyKey\":true,") }
    if record.hasNullValue { line.append("\"hasNullValue\":true,") }
    for (place, header) in record.headerViews.enumerated() {
      line.append(literal: place == 0 ? "\"headers\":[{\"name\":" : "{\"name\":")
      line.appendQuoted(header.name, escapesDelete: false)
      line.append(literal: ",")
      if header.hasNullValue { line.append("\"hasNullValue\":true,") }
      Self.write(header.value, as: others, to: &line)
      line.append(literal: place == record.headerCount - 1 ? "}]," : "},")
    }
    Self.write(record.value, as: preferred, to: &line)
  }

  /// Writes the members "encoding" and "value".
  private static func write(
    _ bytes: UnsafeRawBufferPointer, as encoding: Encoding, to line: inout OutputBuffer
  ) {
    if encoding == .json, JSONSyntax.isValid(bytes) {
      line.append(literal: "\"encoding\":\"json\",\"value\":")
      return write(json: bytes, to: &line)
    }
    if encoding != .base64 {
      let start: Int = line.count
      line.append(literal: "\"encoding\":\"text\",\"value\":")
      if line.appendQuoted(ifText: bytes) { return }
      line.truncate(to: start)
    }
    line.append(literal: "\"encoding\":\"base64\",\"value\":\"")
    line.appendBase64(bytes)
    line.append(literal: "\"")
  }

  /// In JSON, a line can end only between tokens, so a space can stand for its end.
  private static func write(json: UnsafeRawBufferPointer, to line: inout OutputBuffer) {
    var start: Int = 0
    while let place = json.firstLineEnd(from: start) {
      line.append(UnsafeRawBufferPointer(rebasing: json[start..<place]))
      line.append(literal: " ")
      start = place + 1
    }
    line.append(UnsafeRawBufferPointer(rebasing: json[start...]))
  }
}

extension UnsafeRawBufferPointer {
  /// The position of the first CR or LF from `start` on.
  fileprivate func firstLineEnd(from start: Int) -> Int? {
    var position: Int = start
    while let found = firstControl(from: position) {
      if self[found] == 0x0A || self[found] == 0x0D { return found }
      position = found + 1
    }
    return nil
  }
}
