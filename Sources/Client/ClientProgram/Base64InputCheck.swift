internal import JSON

/// Finds text in the input of `produce --frame json` that is valid base64 only by chance. The records stay as they are.
struct Base64InputCheck {
  static let textForm: String =
    #"{"key":{"encoding":"text","value":"ada"},"encoding":"text","value":"paid"}"#

  private var hasWarned: Bool = false
  /// Fields that have had encoded data. Among many short binary values, some look like words.
  private var encoded: Set<String> = []

  /// Returns a warning once.
  /// - Parameter line: a valid record with bytes in base64.
  mutating func warning(for line: JSONValue) -> String? {
    // `consume` prints the term.
    guard !hasWarned, line["term"] == nil else { return nil }
    var fields: [String] = ["key", "value"].filter { isText(line[$0], in: $0) }
    if case .array(let headers)? = line["headers"],
      headers.contains(where: { isText($0["value"], in: "headers") })
    {
      fields.append("headers")
    }
    guard !fields.isEmpty else { return nil }
    hasWarned = true
    return
      "what looks like text in \(fields.map { "\"\($0)\"" }.joined(separator: " and ")) is read as base64, "
      + "and stored as other bytes; write text as in \(Self.textForm), or use --key-sep without --frame"
  }

  private mutating func isText(_ value: JSONValue?, in field: String) -> Bool {
    guard case .string(let text)? = value, let last = text.utf8.last else { return false }
    // An encoder leaves the unused bits of the last digit zero (RFC 4648 section 3.5).
    if text.utf8.count % 4 == 2, !"AQgw".utf8.contains(last) { return true }
    if text.utf8.count % 4 == 3, !"AEIMQUYcgkosw048".utf8.contains(last) { return true }
    guard !encoded.contains(field) else { return false }
    let words: [Substring] = text.split { "-_/".contains($0) }
    guard !words.isEmpty, words.allSatisfy(Self.isWord) else {
      encoded.insert(field)
      return false
    }
    guard let bytes = try? RecordJSON.base64(value, field) else { return false }
    return !bytes.allSatisfy { (0x20..<0x7F).contains($0) || $0 == 0x0A }
  }

  /// Such as paid, Paid, orderPaid, PAID, user42 or 9f3c.
  private static func isWord(_ word: Substring) -> Bool {
    if word.allSatisfy({ $0.isHexDigit && !$0.isUppercase }) { return true }
    let letters: Substring = word.prefix(while: \.isLetter)
    guard word[letters.endIndex...].allSatisfy(\.isNumber) else { return false }
    // Small binary numbers are capitals that begin with A.
    if letters.allSatisfy(\.isUppercase) { return letters.first != "A" }
    let runs: [Substring] = letters.split(
      omittingEmptySubsequences: false, whereSeparator: \.isUppercase)
    return runs.dropFirst().allSatisfy { $0.count >= 2 }
  }
}
