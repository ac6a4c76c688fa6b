/// Text as people type it and editors save it. Never for the keys and values of records, which stay byte for byte.
package enum TypedText {
  package static func trimmed(_ text: some StringProtocol) -> String {
    var rest = String(text).drop(while: \.isWhitespace)
    while rest.last?.isWhitespace == true { rest.removeLast() }
    return String(rest)
  }

  /// The items of a list that commas, semicolons, blanks or line ends separate.
  package static func words(_ text: String) -> [String] {
    text.split { $0 == "," || $0 == ";" || $0.isWhitespace }.map(String.init)
  }

  /// Parses a switch: on, true, yes or 1; off, false, no or 0. Case does not matter.
  package static func isOn(_ text: String) -> Bool? {
    switch trimmed(text).lowercased() {
    case "on", "true", "yes", "1": true
    case "off", "false", "no", "0": false
    default: nil
    }
  }

  /// The host to connect to. `localhost.` loses its dot, with which /etc/hosts does not have it. For other names, the
  /// dot turns off the search domains.
  package static func host(_ text: String) -> String {
    text.lowercased() == "localhost." ? "localhost" : text
  }

  /// The path with a leading `~` replaced by `home`; nil if it has none.
  package static func expandingHome(in path: String, to home: String) -> String? {
    path == "~" || path.hasPrefix("~/") ? home + path.dropFirst() : nil
  }

  /// The text of a file, without its byte order mark; nil unless it is UTF-8, or UTF-16 with such a mark.
  package static func decoded(_ bytes: [UInt8]) -> String? {
    let isBigEndian = bytes.starts(with: [0xFE, 0xFF])
    guard isBigEndian || bytes.starts(with: [0xFF, 0xFE]) else {
      let mark = bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0
      return String(validating: bytes.dropFirst(mark), as: UTF8.self)
    }
    guard bytes.count.isMultiple(of: 2) else { return nil }
    let units = stride(from: 2, to: bytes.count, by: 2).map { index -> UInt16 in
      let unit = UInt16(bytes[index]) << 8 | UInt16(bytes[index + 1])
      return isBigEndian ? unit : unit.byteSwapped
    }
    return String(validating: units, as: UTF16.self)
  }

  /// The lines of a text, empty ones too. They end with LF, CRLF or CR.
  package static func lines(_ text: String) -> [Substring] {
    text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" || $0 == "\r" }
  }
}
