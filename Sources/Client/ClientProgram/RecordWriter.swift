package import DistlogClient
package import JSON

package import struct LogAPI.RecordText

/// Writes consumed records to the output, with a `--frame` or a `--format`.
package enum RecordWriter: Sendable {
  case framing(Framing)
  case format(RecordFormat)
  /// Lines of JSON in the form of the HTTP port.
  case records(RecordText)
  /// The same for a terminal: whatever a record contains, the terminal only displays it.
  indirect case escaping(RecordWriter)

  package func adapted(to output: OutputSink) -> RecordWriter {
    output.isTerminal ? .escaping(self) : self
  }

  /// - Parameter isOneOfSeveral: whether records of other logs are written, too. JSON then has the log's name.
  package func write(
    _ record: borrowing RecordView, of log: String = "default", isOneOfSeveral: Bool = false,
    to output: inout OutputBuffer
  ) throws(DistlogError) {
    switch self {
    case .format(let format): try format.write(record, of: log, to: &output)
    case .escaping(.format(let format)): try format.writeEscaped(record, of: log, to: &output)
    case .escaping(let writer):
      var raw: OutputBuffer = OutputBuffer(capacity: record.value.count)
      try writer.write(record, of: log, isOneOfSeveral: isOneOfSeveral, to: &raw)
      output.append(raw.escapedText)
    case .framing(.lines):
      output.append(record.value)
      output.append(0x0A)
    case .framing(.nul):
      output.append(record.value)
      output.append(0)
    case .framing(.length):
      output.append(bigEndian: UInt32(clamping: record.value.count))
      output.append(record.value)
    case .framing(.json):
      RecordJSON.write(
        record, headers: try record.decodedHeaders(), log: isOneOfSeveral ? log : nil, to: &output)
      output.append(0x0A)
    case .records(let text):
      let members: String = isOneOfSeveral ? "\"log\":\(JSONText.quoted(log))," : ""
      text.write(try record.decoded(), at: record.offset, members: members, to: &output)
      output.append(0x0A)
    case .framing(.whole): output.append(record.value)
    }
  }
}

extension OutputBuffer {
  /// Invalid UTF-8 becomes U+FFFD: some terminals take a single byte for a C1 control.
  var escapedText: String {
    withUnsafeBytes { String(decoding: $0, as: UTF8.self) }.escapingControls
  }
}
