/// The last error of a job, as operators group and search it.
package struct JobError {
  private let bytes: [UInt8]

  package init(_ text: String) { bytes = Array(text.utf8) }

  /// The first line with a text, with `#` for each number. A word of hexadecimal digits counts as one, if it has a decimal digit.
  package var line: String { String(decoding: masked, as: UTF8.self) }

  /// Whether the error or its `line` has the text.
  package func has(_ text: [UInt8]) -> Bool {
    Self.has(text, in: bytes) || Self.has(text, in: masked)
  }

  private var masked: [UInt8] {
    var rest: ArraySlice<UInt8> = bytes.drop { $0 <= UInt8(ascii: " ") }.prefix {
      $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r")
    }
    // An empty text would choose all errors.
    guard !rest.isEmpty else { return Array("(no text)".utf8) }
    var line: [UInt8] = []
    while let first = rest.first {
      let word: ArraySlice<UInt8> = rest.prefix { $0.isDigit || $0.isLetter }
      rest = rest.dropFirst(max(1, word.count))
      if word.isEmpty {
        line.append(first)
      } else if word.contains(where: \.isDigit), word.allSatisfy(\.isHexadecimal) {
        line.append(UInt8(ascii: "#"))
      } else {
        for byte in word where !byte.isDigit || line.last != UInt8(ascii: "#") {
          line.append(byte.isDigit ? UInt8(ascii: "#") : byte)
        }
      }
    }
    return line
  }

  private static func has(_ text: [UInt8], in bytes: [UInt8]) -> Bool {
    text.isEmpty
      || bytes.indices.contains { bytes[$0] == text[0] && bytes[$0...].starts(with: text) }
  }
}

extension UInt8 {
  fileprivate var isDigit: Bool { (0x30...0x39).contains(self) }
  fileprivate var isLetter: Bool { (0x61...0x7A).contains(self | 0x20) }
  /// Includes the x of `0x`.
  fileprivate var isHexadecimal: Bool {
    isDigit || (0x61...0x66).contains(self | 0x20) || self == 0x78
  }
}
