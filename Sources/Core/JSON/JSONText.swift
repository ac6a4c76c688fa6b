package enum JSONText {
  /// A JSON string: quotes, backslashes and control characters are escaped (RFC 8259 section 7).
  package static func quoted(_ text: String) -> String {
    var output: OutputBuffer = OutputBuffer(capacity: text.utf8.count + 2)
    output.appendQuoted(text)
    return output.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
  }
}

/// The writer of JSON strings.
///
/// It copies the text up to the first byte that is not plain ASCII, which is often all of it. The rest is checked for UTF-8,
/// and then taken in blocks of 16 bytes. A block with nothing to escape is copied. In the others, each byte is replaced by its
/// entry in a table. That costs no branch, so text with many quotes, such as JSON itself, stays fast.
extension OutputBuffer {
  /// Memory is reserved for so many bytes at a time, as if each had the longest escape.
  private static let sliceBytes: Int = 1_024
  private static let longestEscape: Int = 6

  private static let escapes: [UInt64] = escapes(withDelete: true)
  private static let escapesWithoutDelete: [UInt64] = escapes(withDelete: false)

  package mutating func appendQuoted(_ text: String) {
    var text: String = text
    text.withUTF8 { appendQuoted(UnsafeRawBufferPointer($0)) }
  }

  /// Appends a JSON string. What is not UTF-8 becomes U+FFFD.
  ///
  /// - Parameter escapesDelete: whether DEL is escaped, too. JSON does not require that.
  package mutating func appendQuoted(_ text: UnsafeRawBufferPointer, escapesDelete: Bool = true) {
    let rest: UnsafeRawBufferPointer = beginString(with: text)
    if rest.isEmpty || rest.isUTF8 { return endString(with: rest, escapesDelete) }
    var repaired: String = String(decoding: rest, as: UTF8.self)
    repaired.withUTF8 { endString(with: UnsafeRawBufferPointer($0), escapesDelete) }
  }

  /// Appends a JSON string, and leaves DEL as it is. Appends nothing and returns false if the bytes are not UTF-8, or have a
  /// control character other than a tab or a line end.
  package mutating func appendQuoted(ifText text: UnsafeRawBufferPointer) -> Bool {
    let start: Int = count
    let rest: UnsafeRawBufferPointer = beginString(with: text)
    guard rest.isEmpty || Self.isText(rest) else {
      truncate(to: start)
      return false
    }
    endString(with: rest, false)
    return true
  }

  private static func isText(_ bytes: UnsafeRawBufferPointer) -> Bool {
    var position: Int = 0
    while let found = bytes.firstControl(from: position) {
      guard bytes[found] == 0x09 || bytes[found] == 0x0A || bytes[found] == 0x0D else {
        return false
      }
      position = found + 1
    }
    return bytes.isUTF8
  }

  /// Appends a quote and the plain start of the text. Returns the rest.
  @inline(__always)
  private mutating func beginString(with text: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
    let plain: Int =
      text.baseAddress?.firstMark(from: 0, to: text.count) { $0.escapable | $0.nonASCII } ?? 0
    append(UInt8(ascii: "\""))
    append(UnsafeRawBufferPointer(rebasing: text[..<plain]))
    return UnsafeRawBufferPointer(rebasing: text[plain...])
  }

  /// - Parameter text: UTF-8.
  @inline(__always)
  private mutating func endString(with text: UnsafeRawBufferPointer, _ escapesDelete: Bool) {
    var position: Int = 0
    while position < text.count, let source = text.baseAddress {
      let size: Int = min(Self.sliceBytes, text.count - position)
      // An entry is stored whole, so the last one reaches further.
      append(atMost: size * Self.longestEscape + 8) { target in
        (escapesDelete ? Self.escapes : Self.escapesWithoutDelete).withUnsafeBufferPointer {
          Self.escape(size, from: source + position, to: target, table: $0)
        }
      }
      position += size
    }
    append(UInt8(ascii: "\""))
  }

  /// Returns the number of bytes written.
  private static func escape(
    _ size: Int, from start: UnsafeRawPointer, to space: UnsafeMutableRawPointer,
    table: UnsafeBufferPointer<UInt64>
  ) -> Int {
    var (source, target): (UnsafeRawPointer, UnsafeMutableRawPointer) = (start, space)
    func replace(_ count: Int) {
      for place in 0..<count {
        let entry: UInt64 = table[Int(source.load(fromByteOffset: place, as: UInt8.self))]
        target.storeBytes(of: entry.littleEndian, as: UInt64.self)
        target += Int(entry >> 56)
      }
    }
    for _ in 0..<size / 16 {
      if source.word(at: 0).escapable | source.word(at: 8).escapable == 0 {
        target.copyMemory(from: source, byteCount: 16)
        target += 16
      } else {
        replace(16)
      }
      source += 16
    }
    replace(size % 16)
    return target - space
  }

  /// For each byte: its text from the lowest bits on, and the text's length in the highest byte.
  private static func escapes(withDelete: Bool) -> [UInt64] {
    (0...255).map { (byte: UInt8) -> UInt64 in
      let text: [UInt8] =
        switch Unicode.Scalar(byte) {
        case "\"", "\\": [UInt8(ascii: "\\"), byte]
        case "\n": Array("\\n".utf8)
        case "\r": Array("\\r".utf8)
        case "\t": Array("\\t".utf8)
        case _ where byte < 0x20 || byte == 0x7F && withDelete:
          Array("\\u".utf8) + String(0x10000 + Int(byte), radix: 16).utf8.dropFirst()
        default: [byte]
        }
      return text.reversed().reduce(0) { $0 << 8 | UInt64($1) } | UInt64(text.count) << 56
    }
  }
}

extension TextWord {
  fileprivate var escapable: UInt64 { stringStops | marks(of: 0x7F) }
}
