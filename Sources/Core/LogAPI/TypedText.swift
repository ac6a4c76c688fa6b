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

  /// The lines of a text, empty ones too. They end with LF, CRLF or CR.
  package static func lines(_ text: String) -> [Substring] {
    text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" || $0 == "\r" }
  }
}
