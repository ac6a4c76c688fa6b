package import DistlogClient
package import JSON

/// A parsed `--format` string: text with percent escapes that stand for parts of a record. A newline is printed after
/// each record.
package struct RecordFormat: Equatable, Sendable {
  package enum Encoding: String, Sendable {
    case raw
    case hex
    case base64
    /// A quoted and escaped JSON string. Invalid UTF-8 is replaced by U+FFFD.
    case json
  }

  package enum TimeForm: String, Sendable {
    case rfc3339
    case seconds = "s"
    case milliseconds = "ms"
    case nanoseconds = "ns"
  }

  enum Part: Equatable, Sendable {
    case text([UInt8])
    case log
    case offset
    case term
    case time(TimeForm)
    case key(Encoding)
    case value(Encoding)
    case keyBytes(isBigEndian: Bool)
    case valueBytes(isBigEndian: Bool)
    case headers
    case isNull
    /// The value, or a note in place of a null value.
    case shownValue
  }

  /// A syntax error in a format string.
  package struct Unreadable: Error, Equatable, Sendable {
    package var reason: String
  }

  package static let help = """
    %l log, %o offset, %t time (%t{ns}, %t{ms}, %t{s}), %k key, %v value (%v{hex}, %v{base64}, \
    %v{json}), %s size of the value, %K size of the key (%s{big32}: as four big-endian bytes), %h headers, \
    %T term, %N 1 for a tombstone and else 0, %% a percent sign; \\n \\t \\0 \\xHH. A newline follows each record
    """

  var parts: [Part] = []

  package init(_ text: String) throws(Unreadable) {
    var reader = FormatReader(text)
    parts = try reader.parts()
  }

  /// The default on a terminal, where a tombstone must not look like an empty value.
  package init(forTerminalWithLog hasLog: Bool) {
    parts = hasLog ? [.log, .text([0x09]), .shownValue] : [.shownValue]
  }

  package func write(
    _ record: borrowing RecordView, of log: String = "default", to output: inout OutputBuffer
  ) throws(DistlogError) {
    for part in parts { try Self.write(part, of: record, in: log, to: &output) }
    output.append(0x0A)
  }

  /// Escapes the controls in what comes from the record. Those in the format's own text, such as colours, stay.
  func writeEscaped(_ record: borrowing RecordView, of log: String, to output: inout OutputBuffer)
    throws(DistlogError)
  {
    for part in parts {
      if case .text = part {
        try Self.write(part, of: record, in: log, to: &output)
      } else {
        var raw: OutputBuffer = OutputBuffer(capacity: 0)
        try Self.write(part, of: record, in: log, to: &raw)
        output.append(raw.escapedText)
      }
    }
    output.append(0x0A)
  }

  private static func write(
    _ part: Part, of record: borrowing RecordView, in log: String, to output: inout OutputBuffer
  ) throws(DistlogError) {
    switch part {
    case .text(let bytes): bytes.withUnsafeBytes { output.append($0) }
    case .log: output.append(log)
    case .offset: output.append(decimal: record.offset)
    case .term: output.append(decimal: record.term)
    case .time(let form): Self.write(time: record.timestamp, form, to: &output)
    case .key(let encoding): Self.write(record.key, encoding, to: &output)
    case .value(let encoding): Self.write(record.value, encoding, to: &output)
    case .keyBytes(let isBigEndian): Self.write(record.key.count, isBigEndian, to: &output)
    case .valueBytes(let isBigEndian): Self.write(record.value.count, isBigEndian, to: &output)
    case .isNull: output.append(record.hasNullValue ? "1" : "0")
    case .shownValue where record.hasNullValue:
      output.append(
        "(tombstone of \(JSONText.quoted(String(decoding: record.key, as: UTF8.self))))")
    case .shownValue: output.append(record.value)
    case .headers: Self.write(try record.decodedHeaders(), to: &output)
    }
  }

  private static func write(time: UInt64, _ form: TimeForm, to output: inout OutputBuffer) {
    switch form {
    case .rfc3339: output.append(time: time)
    case .seconds: output.append(decimal: time / 1_000_000_000)
    case .milliseconds: output.append(decimal: time / 1_000_000)
    case .nanoseconds: output.append(decimal: time)
    }
  }

  private static func write(
    _ bytes: UnsafeRawBufferPointer, _ encoding: Encoding, to output: inout OutputBuffer
  ) {
    switch encoding {
    case .raw: output.append(bytes)
    case .hex: output.appendHex(bytes)
    case .base64: output.appendBase64(bytes)
    case .json: output.appendQuoted(bytes)
    }
  }

  private static func write(_ size: Int, _ isBigEndian: Bool, to output: inout OutputBuffer) {
    if isBigEndian {
      output.append(bigEndian: UInt32(clamping: size))
    } else {
      output.append(String(size))
    }
  }

  private static func write(_ headers: [Record.Header], to output: inout OutputBuffer) {
    for (index, header) in headers.enumerated() {
      if index > 0 { output.append(UInt8(ascii: ",")) }
      output.append(header.name)
      output.append(UInt8(ascii: "="))
      header.value.withUnsafeBytes { output.append($0) }
    }
  }
}

private struct FormatReader {
  private var rest: Substring.UnicodeScalarView
  private var result: [RecordFormat.Part] = []
  private var literal: [UInt8] = []

  init(_ text: String) { rest = Substring(text).unicodeScalars }

  mutating func parts() throws(RecordFormat.Unreadable) -> [RecordFormat.Part] {
    while let next = rest.popFirst() {
      switch next {
      case "%":
        guard let letter = rest.popFirst() else { throw .init(reason: "a single % at the end") }
        if letter == "%" {
          literal.append(UInt8(ascii: "%"))
        } else {
          let part = try part(letter, modifier: try modifier())
          endLiteral()
          result.append(part)
        }
      case "\\": literal.append(try escaped())
      default: literal.append(contentsOf: String(next).utf8)
      }
    }
    endLiteral()
    return result
  }

  private mutating func endLiteral() {
    if !literal.isEmpty { result.append(.text(literal)) }
    literal = []
  }

  private mutating func modifier() throws(RecordFormat.Unreadable) -> String? {
    guard rest.first == "{" else { return nil }
    guard let close = rest.firstIndex(of: "}") else { throw .init(reason: "a } is missing") }
    let text = String(Substring(rest[..<close].dropFirst()))
    rest = rest[close...].dropFirst()
    return text
  }

  private func part(
    _ letter: Unicode.Scalar, modifier: String?
  ) throws(RecordFormat.Unreadable) -> RecordFormat.Part {
    let part: RecordFormat.Part?
    switch letter {
    case "l": part = modifier == nil ? .log : nil
    case "o": part = modifier == nil ? .offset : nil
    case "T": part = modifier == nil ? .term : nil
    case "N": part = modifier == nil ? .isNull : nil
    case "h": part = modifier == nil ? .headers : nil
    case "t": part = RecordFormat.TimeForm(rawValue: modifier ?? "rfc3339").map { .time($0) }
    case "k": part = RecordFormat.Encoding(rawValue: modifier ?? "raw").map { .key($0) }
    case "v": part = RecordFormat.Encoding(rawValue: modifier ?? "raw").map { .value($0) }
    case "K": part = isBigEndian(modifier).map { .keyBytes(isBigEndian: $0) }
    case "s": part = isBigEndian(modifier).map { .valueBytes(isBigEndian: $0) }
    default: throw .init(reason: "unknown escape %\(letter)")
    }
    guard let part else { throw .init(reason: "unknown escape %\(letter){\(modifier ?? "")}") }
    return part
  }

  private func isBigEndian(_ modifier: String?) -> Bool? {
    switch modifier {
    case nil: false
    case "big32": true
    default: nil
    }
  }

  private mutating func escaped() throws(RecordFormat.Unreadable) -> UInt8 {
    switch rest.popFirst() {
    case "n": return 0x0A
    case "r": return 0x0D
    case "t": return 0x09
    case "0": return 0
    case "\\": return UInt8(ascii: "\\")
    case "x":
      let digits = String(Substring(rest.prefix(2)))
      guard digits.utf8.count == 2, let byte = UInt8(digits, radix: 16) else {
        throw .init(reason: "\\x needs two hex digits")
      }
      rest = rest.dropFirst(2)
      return byte
    case let other?: throw .init(reason: "unknown escape \\\(other)")
    case nil: throw .init(reason: "a single \\ at the end")
    }
  }
}
