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
