internal import CommitLog
internal import Foundation
internal import JSON
package import Logging

/// Writes one line to stderr per log event: readable text, or a JSON object with its keys in a fixed order.
package struct LineLogHandler: LogHandler {
  /// The message of the lines that say who has changed what. No flood displaces them.
  package static let changeMessage: String = "an administrative change"
  /// The same for the lines that prove the end of an erasure.
  package static let erasureMessage: String = "an erasure is finished"

  package var metadata: Logger.Metadata = [:]
  private var level: Logger.Level
  private let label: String
  private let node: String
  private let isJSON: Bool
  private let repeated: RepeatedMessages

  package init(label: String, node: String, level: Logger.Level, isJSON: Bool) {
    self.label = label
    self.node = node
    self.isJSON = isJSON
    self.level = level
    // Shared by all copies of this handler.
    repeated = RepeatedMessages { message, count in
      let details = [("message", Logger.MetadataValue.string(message)), ("count", "\(count)")]
      let text = "further lines with the same message were omitted in the last second"
      let line = Self.line(text, .notice, details, label, node, isJSON: isJSON)
      LogSink.standardError.write(line + "\n")
    }
  }

  package var logLevel: Logger.Level {
    get { LogVerbosity.isRaised ? min(level, .debug) : level }
    set { level = newValue }
  }

  package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { metadata[key] }
    set { metadata[key] = newValue }
  }

  package func log(event: LogEvent) {
    let message: String = "\(event.message)"
    let isEssential: Bool = message == Self.changeMessage || message == Self.erasureMessage
    // Whoever turns on debug messages wants to see every line.
    guard isEssential || logLevel <= .debug || repeated.admit(message) else { return }
    let details = metadata.merging(event.metadata ?? [:]) { _, new in new }
      .sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    let line = Self.line(message, event.level, details, label, node, isJSON: isJSON)
    LogSink.standardError.write(line + "\n", isEssential: isEssential)
  }

  typealias Details = [(String, Logger.MetadataValue)]

  static func line(
    _ message: String, _ level: Logger.Level, _ details: Details, _ label: String, _ node: String,
    isJSON: Bool
  ) -> String {
    guard isJSON else {
      return details.reduce("\(now()) \(level.rawValue) \(plain(message))") {
        "\($0) \($1.0)=\(plain(value: "\($1.1)"))"
      }
    }
    var line = "{\"ts\":\"\(now())\",\"level\":\"\(level.rawValue)\""
    for (name, text) in [("msg", message), ("logger", label), ("node", node)] {
      line += ",\"\(name)\":\(JSONText.quoted(text))"
    }
    for (key, value) in details {
      let name = ownKeys.contains(key) ? "fields.\(key)" : key
      line += ",\(JSONText.quoted(name)):\(json(value))"
    }
    return line + "}"
  }

  /// A value as JSON: a number if it was logged as one, otherwise a string.
  private static func json(_ value: Logger.MetadataValue) -> String {
    if case .stringConvertible(let number) = value, number is any BinaryInteger {
      return "\(number)"
    }
    return quoted("\(value)")
  }

  /// Keys of every JSON line. Metadata with such a key is renamed, as keys must be unique (RFC 8259 section 4).
  private static let ownKeys: Set<String> = ["ts", "level", "msg", "logger", "node"]

  /// Quotes a text if it has control characters. Otherwise a client's name could forge a log line or move the cursor.
  private static func plain(_ text: String) -> String {
    text.unicodeScalars.contains(where: isHidden) ? quoted(text) : text
  }

  /// Also quotes a value that could pass for further fields, or for a quoted one.
  private static func plain(value text: String) -> String {
    let hasField: Bool = text.unicodeScalars.drop { !$0.properties.isWhitespace }.contains("=")
    return hasField || text.unicodeScalars.first == "\"" ? quoted(text) : plain(text)
  }

  /// A JSON string, in which all hidden characters are escaped.
  private static func quoted(_ text: String) -> String {
    let json: String = JSONText.quoted(text)
    guard json.utf8.contains(where: { $0 >= 0x80 }) else { return json }
    return json.unicodeScalars.map { (scalar: Unicode.Scalar) -> String in
      isHidden(scalar)
        ? scalar.utf16.map { "\\u\(String(0x10000 + Int($0), radix: 16).dropFirst())" }.joined()
        : String(scalar)
    }.joined()
  }

  /// Whether a character can end a line, control a terminal or reorder text.
  private static func isHidden(_ scalar: Unicode.Scalar) -> Bool {
    guard !scalar.isASCII else { return scalar.value < 0x20 || scalar.value == 0x7f }
    return [.control, .format, .lineSeparator, .paragraphSeparator].contains(
      scalar.properties.generalCategory)
  }

  /// The current time in the format of RFC 3339: UTC, with nanoseconds.
  private static func now() -> String {
    let (seconds, rest) = wallClock().quotientAndRemainder(dividingBy: 1_000_000_000)
    let date = Date(timeIntervalSince1970: Double(seconds)).ISO8601Format().dropLast()
    let digits = String(rest)
    return "\(date).\(String(repeating: "0", count: 9 - digits.count))\(digits)Z"
  }
}
