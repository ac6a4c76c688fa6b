/// Converts the program's arguments, which the operating system passes as bytes, to text.
package enum ArgumentText {
  /// Throws if an argument is not valid UTF-8: `produce` would otherwise store other bytes than the user gave.
  package static func read(_ arguments: [[UInt8]]) throws(ProgramFailure) -> [String] {
    var texts: [String] = []
    for (index, bytes) in arguments.enumerated() {
      guard let text = String(validating: bytes, as: UTF8.self) else {
        throw ProgramFailure.usage(
          "argument \(index + 1), \(quoted(bytes)), is not valid UTF-8",
          hint: "for binary data, use `produce --frame length` with --file or standard input; "
            + "`get` and `erase` take a binary key with --base64")
      }
      texts.append(text)
    }
    return texts
  }

  /// Returns at most 40 bytes as bash would quote them, such as `$'a\xffb'`.
  private static func quoted(_ bytes: [UInt8]) -> String {
    let limit = 40
    let shown = bytes.prefix(limit).map { byte in
      let isPlain = (0x20..<0x7F).contains(byte) && byte != 0x27 && byte != 0x5C
      let digits = String(byte, radix: 16)
      return isPlain
        ? String(UnicodeScalar(byte)) : "\\x" + (digits.count < 2 ? "0" : "") + digits
    }
    return "$'\(shown.joined())'" + (bytes.count > limit ? "..." : "")
  }
}
