package import JSON

/// Writes a record as one line of JSON, for the HTTP port and the command line.
package struct RecordText: Sendable {
  /// A value that cannot be written in one encoding gets the next.
  package enum Encoding: String, CaseIterable, Sendable {
    case json
    case text
    case base64
  }

  package let preferred: Encoding

  /// - Parameter type: the log's media type, without parameters.
  package init(preferring encoding: Encoding?, in type: String) {
    preferred = encoding ?? (type == "application/json" || type.hasSuffix("+json") ? .json : .text)
  }

  /// - Parameter members: further ones, each with a comma after it.
  package func write(
    _ record: RecordView, at offset: UInt64, members: String = "", to line: inout OutputBuffer
  ) {
    line.append(literal: "{")
    if !members.isEmpty { line.append(members) }
    writeMembers(record, at: offset, to: &line)
    line.append(literal: "}")
  }

  package func writeMembers(_ record: RecordView, at offset: UInt64, to line: inout OutputBuffer) {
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
  package func firstLineEnd(from start: Int) -> Int? {
    var position: Int = start
    while let found = firstControl(from: position) {
      if self[found] == 0x0A || self[found] == 0x0D { return found }
      position = found + 1
    }
    return nil
  }
}
