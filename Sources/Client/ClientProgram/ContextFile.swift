internal import Glibc
import LogAPI
internal import TextFile

/// The settings in the file of a context: lines such as `SERVERS=host:8400`, also as a shell script would have them.
package struct ContextFile {
  /// The settings that name a file.
  package static let paths: [String] = ["CA", "CERT", "KEY", "TOKEN_FILE", "PASSWORD_FILE"]

  package private(set) var settings: [String: String] = [:]

  package init(_ path: String) throws(ProgramFailure) {
    let text: String
    do { text = try TextFile.read(path) } catch {
      throw ProgramFailure(.configuration, code: .badContext, "\(path) \(error)")
    }
    for (index, line) in TypedText.lines(text).enumerated() {
      let (line, place) = (line.drop(while: \.isWhitespace), "\(path):\(index + 1)")
      // A file in UTF-16 without a byte order mark must not pass as one long comment.
      if line.isEmpty || line.hasPrefix("#") && !line.contains("\0") { continue }
      guard let equals = line.firstIndex(of: "="), let key = Self.key(line[..<equals]) else {
        guard !line.uppercased().filter({ $0 != "\0" }).contains("PASS") else {
          throw ProgramFailure(
            .configuration, code: .badContext,
            "\(place) is not a setting; a context holds no password",
            hint: "name a file with PASSWORD_FILE=, or set DISTLOG_PASSWORD")
        }
        let names = ClientVariables.ofContext.joined(separator: ", ")
        throw ProgramFailure(
          .configuration, code: .badContext,
          "\(place): \(String(line).debugDescription) is not a setting",
          hint: "use lines such as SERVERS=host:8400, in UTF-8; the names are \(names)")
      }
      let written = String(line[equals...].dropFirst())
      // The name of a file may well have blanks, quotes or a #.
      let isFile = Self.paths.contains(key) && access(written, F_OK) == 0
      let value: String = isFile ? written : Self.value(written)
      guard settings.updateValue(value, forKey: key) ?? value == value else {
        throw ProgramFailure(
          .configuration, code: .badContext, "\(place): \(key) is set twice",
          hint: key == "SERVERS" ? "list the servers in one line, with commas" : "keep one line")
      }
    }
  }

  private static func key(_ text: Substring) -> String? {
    let words = text.uppercased().split(whereSeparator: \.isWhitespace).drop { $0 == "EXPORT" }
    guard words.count == 1, let word = words.first else { return nil }
    return ClientVariables.ofContext.first { word == $0 || word == "DISTLOG_\($0)" }
  }

  /// The value without blanks and quotes around it, and without a comment after it.
  private static func value(_ written: String) -> String {
    let text = TypedText.trimmed(written)
    if let quote = text.first, quote == "\"" || quote == "'",
      let end = text.dropFirst().firstIndex(of: quote),
      case let rest = TypedText.trimmed(text[end...].dropFirst()),
      rest.isEmpty || rest.hasPrefix("#")
    {
      return String(text[..<end].dropFirst())
    }
    let comment = written.indices.first {
      written[$0].isWhitespace && written[$0...].dropFirst().first == "#"
    }
    return TypedText.trimmed(written[..<(comment ?? written.endIndex)])
  }
}
