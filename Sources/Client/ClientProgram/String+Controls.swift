extension String {
  /// The text with its bidirectional controls spelled out. On a terminal, they would reorder the text that follows.
  package var escapingBidiControls: String { escaping(\.properties.isBidiControl) }

  /// The text with all controls spelled out that a terminal would act on, except for line feeds and tabs. The escapes are
  /// those of JSON, so JSON keeps its meaning.
  package var escapingControls: String { escaping { $0.isControl && $0 != "\n" && $0 != "\t" } }

  func escaping(_ isEscaped: (Unicode.Scalar) -> Bool) -> String {
    guard unicodeScalars.contains(where: isEscaped) else { return self }
    return unicodeScalars.map { isEscaped($0) ? $0.spelledOut : String($0) }.joined()
  }
}

extension Unicode.Scalar {
  /// C0, DEL, C1, and the bidirectional controls.
  var isControl: Bool {
    isASCII ? value < 0x20 || value == 0x7F : value < 0xA0 || properties.isBidiControl
  }

  /// As in JSON. Only for scalars up to U+FFFF, which include all controls.
  fileprivate var spelledOut: String {
    switch self {
    case "\n": "\\n"
    case "\r": "\\r"
    case "\t": "\\t"
    default: "\\u" + String(0x10000 + value, radix: 16).dropFirst()
    }
  }
}
