/// The last error of a job, as operators group and search it.
package struct JobError {
  /// The words before a number that tells one kind of error from another.
  private static let statusLeads: [[UInt8]] = [
    "answered ", "code ", "signal ", "status ", "HTTP ", "HTTP Error ",
  ].map { Array($0.utf8) }

  private let bytes: [UInt8]

  package init(_ text: String) { bytes = Array(text.utf8) }

  /// The line that names the error, with `#` for each number but a status or exit code. A word of hexadecimal digits counts
  /// as a number, if it has a decimal digit.
  package var line: String { String(decoding: masked, as: UTF8.self) }

  /// Whether the error contains the text.
  package func has(_ text: [UInt8]) -> Bool {
    text.isEmpty
      || bytes.indices.contains { bytes[$0] == text[0] && bytes[$0...].starts(with: text) }
  }

  /// The exception's line in a stack trace, or else the first line with a text. Python prints the exception after its frames,
  /// and Node.js, Java and .NET print it before them.
  private var heading: ArraySlice<UInt8> {
    let lines: [ArraySlice<UInt8>] = bytes.split { $0 == 0x0A || $0 == 0x0D }
    func isIndented(_ line: ArraySlice<UInt8>) -> Bool { line.first ?? 0 <= 0x20 }
    func isFrame(_ line: ArraySlice<UInt8>, _ start: String) -> Bool {
      isIndented(line) && line.drop { $0 <= 0x20 }.starts(with: start.utf8)
    }
    if let frame = lines.lastIndex(where: { isFrame($0, "File \"") }),
      let exception = lines[frame...].first(where: { !isIndented($0) })
    {
      return exception
    }
    if let frame = lines.firstIndex(where: { isFrame($0, "at ") }),
      let exception = lines[..<frame].last(where: { !isIndented($0) })
    {
      return exception
    }
    return lines.lazy.map { $0.drop { $0 <= 0x20 } }.first { !$0.isEmpty } ?? []
  }

  private var masked: [UInt8] {
    var rest: ArraySlice<UInt8> = heading
    // Nobody copies the spaces at the end of a line.
    while let last = rest.last, last <= 0x20 { rest.removeLast() }
    // An empty text would choose all errors.
    guard !rest.isEmpty else { return Array("(no text)".utf8) }
    var line: [UInt8] = []
    while let first = rest.first {
      let word: ArraySlice<UInt8> = rest.prefix { $0.isDigit || $0.isLetter }
      rest = rest.dropFirst(max(1, word.count))
      if word.isEmpty {
        line.append(first)
      } else if Self.isStatus(word, after: line) {
        line += word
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

  private static func isStatus(_ word: ArraySlice<UInt8>, after line: [UInt8]) -> Bool {
    word.count <= 3 && word.allSatisfy(\.isDigit)
      && statusLeads.contains { line.suffix($0.count).elementsEqual($0) }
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
