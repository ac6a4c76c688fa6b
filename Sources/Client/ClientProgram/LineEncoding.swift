internal import TextFormats
internal import JSON
internal import LogAPI

/// Decides what bytes the strings stand for in lines of `produce --frame json` that name no "encoding".
///
/// `--encoding` decides if it is given. Otherwise two forms meet: HTTP's has text, and that of `consume` and protobuf has base64.
/// A word such as "paid" is valid base64 only by chance. So a line is in base64 if `consume` has printed it, or if the first
/// string of each field (key, value, headers) is one that nobody writes as text. The lines of a run are text once one of them
/// cannot be base64, or has a member of HTTP's form. A line that fits both forms before that is refused, as is one with an
/// id or tags whose strings all look like base64.
package final class LineEncoding {
  package enum Name: String, CaseIterable, Sendable {
    case text
    case base64
  }

  private let given: Name?
  /// The fields that have had unmistakable base64.
  private var encoded: [String] = []

  private var hasSeenText: Bool = false

  private var isText: Bool { given == .text || hasSeenText }
  /// Whether the strings beside a member of HTTP's form are text, as they are there.
  var allowsText: Bool { given != .base64 && encoded.isEmpty }

  package init(_ given: Name? = nil) { self.given = given }

  /// Also forgets what the attempt to read that line in the other form has concluded.
  func noteLineOfHTTP() { (hasSeenText, encoded) = (true, []) }

  /// Notes whether a line shows that the run has text. Call this before `bytes`.
  func inspect(_ line: JSONValue) throws(RecordJSON.Unreadable) {
    guard allowsText, !isText, line["term"] == nil else { return }
    var fields: [JSONValue?] = [line["value"], line["key"]]
    if case .array(let headers)? = line["headers"] { fields += headers.map { $0["value"] } }
    var (hasText, hasBase64): (Bool, Bool) = (false, false)
    for case .string(let text)? in fields where !text.isEmpty {
      let bytes: [UInt8]? = Base64.decode(text, alphabet: .either)
      if let bytes {
        hasBase64 = hasBase64 || Self.isEncoded(text, from: bytes)
      } else {
        hasText = true
      }
    }
    let isEvent: Bool = line["id"] != nil || line["tags"] != nil
    guard !isEvent || hasText || !hasBase64 else {
      throw Self.ambiguity("the strings look like base64, but HTTP would take this line's for text")
    }
    hasSeenText = isEvent || hasText && !hasBase64
  }

  private static func ambiguity(_ reason: String) -> RecordJSON.Unreadable {
    RecordJSON.Unreadable(
      reason: reason, isUsage: true, hint: "add --encoding text, or --encoding base64")
  }

  /// - Parameter isPrinted: whether `consume` has printed the line.
  func bytes(of value: JSONValue?, in field: String, isPrinted: Bool) throws(RecordJSON.Unreadable)
    -> [UInt8]
  {
    guard case .string(let text)? = value, !text.isEmpty else {
      return try RecordJSON.base64(value, field)
    }
    if given == .text || hasSeenText && !isPrinted { return Array(text.utf8) }
    if given == .base64 || isPrinted || encoded.contains(field) {
      return try RecordJSON.base64(value, field)
    }
    guard let bytes = try? RecordJSON.base64(value, field), Self.isEncoded(text, from: bytes) else {
      throw Self.ambiguity("\"\(field)\" may be text, and the line names no encoding")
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
    if given == .text || hasSeenText && !line.isPrinted { return .text }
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
