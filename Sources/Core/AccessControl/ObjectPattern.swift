/// The logs, groups or transactional ids that a rule applies to: all, those with a common prefix, or one.
package enum ObjectPattern: Sendable {
  case everything
  case prefix(String)
  case exactly(String)

  package struct Invalid: Error {
    package let reason: String
    package let remedy: String
  }

  /// A rule for a longer name could never match.
  private static let maxLogBytes: Int = 249
  private static let maxEscapedBytes: Int = 255

  /// - Parameter isEscaped: for groups and transactional ids. They may have any byte, as `%` and two digits. Most may also
  ///   stand for themselves.
  package init(_ text: String, isEscaped: Bool) throws(Invalid) {
    var name: ArraySlice<UInt8> = Array(text.utf8)[...]
    if name.starts(with: "log:".utf8) { name = name.dropFirst(4) }
    let isPrefix: Bool = name.last == UInt8(ascii: "*")
    if isPrefix { name = name.dropLast() }
    guard isPrefix || !name.isEmpty else {
      throw Invalid(
        reason: "an empty object",
        remedy: "Name a log, a prefix such as orders-*, or * for all logs.")
    }
    guard let plain = isEscaped ? Self.escaped(name) : Self.log(name, isPrefix: isPrefix) else {
      let (what, rule): (String, String) =
        isEscaped
        ? (
          "name of a group or transactional id",
          "It has 1 to \(Self.maxEscapedBytes) bytes. Write a space as %20, % as %25, * as %2A, and other odd bytes likewise."
        )
        : ("log name", "A log name has 1 to \(Self.maxLogBytes) characters of A-Z a-z 0-9 . _ -.")
      throw Invalid(
        reason: "\"\(PolicyError.printable(text))\" is not a valid \(what)",
        remedy: rule + " Only the last character of an object may be a star.")
    }
    self = plain.isEmpty ? .everything : isPrefix ? .prefix(plain) : .exactly(plain)
  }

  package var text: String {
    switch self {
    case .everything: "*"
    case .prefix(let beginning): beginning + "*"
    case .exactly(let name): name
    }
  }

  static func isPlain(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"): true
    case UInt8(ascii: "0")...UInt8(ascii: "9"): true
    case UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-"): true
    default: false
    }
  }

  private static func log(_ name: ArraySlice<UInt8>, isPrefix: Bool) -> String? {
    guard name.count <= maxLogBytes, name.allSatisfy(isPlain) else { return nil }
    let text = String(decoding: name, as: UTF8.self)
    return isPrefix || (text != "." && text != "..") ? text : nil
  }

  /// The one spelling that servers use: exactly the bytes that are not plain are escaped, in upper case.
  private static func escaped(_ name: ArraySlice<UInt8>) -> String? {
    // Spaces, quotes and invisible characters are more often slips than parts of a name.
    let isVisible: Bool = String(decoding: name, as: UTF8.self).unicodeScalars.allSatisfy {
      $0.isASCII
        ? $0 > " " && !"*\"'\u{7F}".unicodeScalars.contains($0) : $0.properties.isAlphabetic
    }
    guard isVisible, let bytes = unescaped(name), bytes.count <= maxEscapedBytes else { return nil }
    return bytes.map { (byte: UInt8) -> String in
      if isPlain(byte) { return String(UnicodeScalar(byte)) }
      return (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
    }.joined()
  }

  private static func unescaped(_ name: ArraySlice<UInt8>) -> [UInt8]? {
    var (rest, bytes): (ArraySlice<UInt8>, [UInt8]) = (name, [])
    func digit() -> Int? { rest.popFirst().flatMap { Character(UnicodeScalar($0)).hexDigitValue } }
    while var byte = rest.popFirst() {
      if byte == UInt8(ascii: "%") {
        guard let high = digit(), let low = digit() else { return nil }
        byte = UInt8(high << 4 | low)
      }
      bytes.append(byte)
    }
    return bytes
  }
}
