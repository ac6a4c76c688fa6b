extension String {
  /// The text with its bidirectional controls spelled out. On a terminal, they would reorder the text that follows.
  package var escapingBidiControls: String {
    unicodeScalars.map { $0.properties.isBidiControl ? $0.spelledOut : String($0) }.joined()
  }
}

extension Unicode.Scalar {
  /// As in JSON. Only for scalars up to U+FFFF, which include all controls.
  var spelledOut: String { "\\u" + String(0x10000 + value, radix: 16).dropFirst() }
}
