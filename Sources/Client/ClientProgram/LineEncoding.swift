internal import JSON
internal import LogAPI

/// Decides what bytes the strings stand for in lines of `produce --frame json` that name no "encoding".
///
/// `--encoding` decides if it is given. Otherwise they are base64, but a word such as "paid" is valid base64 only by chance.
/// So a line must be one that `consume` has printed, or else the first string of each field (key, value, headers) must be
/// one that nobody writes as text. The later strings of that field are then base64, too.
package final class LineEncoding {
  package enum Name: String, CaseIterable, Sendable {
    case text
    case base64
  }

  private let given: Name?
  /// The fields that have had unmistakable base64.
  private var encoded: [String] = []

  package init(_ given: Name? = nil) { self.given = given }

  /// - Parameter isPrinted: whether `consume` has printed the line.
  func bytes(of value: JSONValue?, in field: String, isPrinted: Bool) throws(RecordJSON.Unreadable)
    -> [UInt8]
  {
    guard case .string(let text)? = value, !text.isEmpty else {
      return try RecordJSON.base64(value, field)
    }
    if given == .text { return Array(text.utf8) }
    if given == .base64 || isPrinted || encoded.contains(field) {
      return try RecordJSON.base64(value, field)
    }
    guard let bytes = try? RecordJSON.base64(value, field), Self.isEncoded(text, from: bytes) else {
      throw RecordJSON.Unreadable(
        reason: "\"\(field)\" may be text, and the line names no encoding", isUsage: true,
        hint: "add --encoding text, or --encoding base64")
    }
    encoded.append(field)
    return bytes
  }

  /// What the strings of a line stand for unless they name their encoding; nil if `RecordJSON.read` has to decide, or refuses
  /// the line.
  func implied(by line: SimpleRecordLine) -> SimpleRecordLine.Encoding? {
    // Either the key and the value both name their encoding, or neither does.
    guard line.value.encoding == nil else {
      return line.key == nil || line.key?.encoding != nil ? .base64 : nil
    }
    guard line.value.isString, line.key?.encoding == nil else { return nil }
    if given == .text { return .text }
    if given == .base64 || line.isPrinted { return .base64 }
    return encoded.contains("value") && (line.key == nil || encoded.contains("key")) ? .base64 : nil
  }

  /// Whether the string has base64's padding, or is a jumble of both cases that decodes to text.
  private static func isEncoded(_ text: String, from bytes: [UInt8]) -> Bool {
    if text.hasSuffix("=") { return true }
    return text.contains(where: \.isLowercase) && text.dropFirst().contains(where: \.isUppercase)
      && bytes.allSatisfy { (0x20..<0x7F).contains($0) || $0 == 0x0A }
  }
}
