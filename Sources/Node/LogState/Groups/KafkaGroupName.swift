/// Kafka's group ids are any text. Here, each byte outside of `A-Z a-z 0-9 . _ -` is written as `%` and two digits.
package enum KafkaGroupName {
  /// Begins the names of the cursors that are a group's offsets. No other cursor has a colon.
  package static let cursorPrefix = "kafka:"
  /// Of an id, before it is escaped.
  package static let maxBytes = 255
  /// Stands for the empty group id, which can have offsets, but no members.
  private static let unnamed: String = "%"

  /// Nil if the id is too long.
  package static func escaping(group id: String) -> String? { id.isEmpty ? unnamed : escaping(id) }

  /// Nil if the id is empty or too long.
  package static func escaping(_ id: String) -> String? {
    guard (1...maxBytes).contains(id.utf8.count) else { return nil }
    if id.utf8.allSatisfy(isPlain) { return id }
    let digits = Array("0123456789ABCDEF".utf8)
    var name: [UInt8] = []
    for byte in id.utf8 {
      if isPlain(byte) {
        name.append(byte)
      } else {
        name.append(UInt8(ascii: "%"))
        name.append(digits[Int(byte >> 4)])
        name.append(digits[Int(byte & 0x0F)])
      }
    }
    return String(decoding: name, as: UTF8.self)
  }

  /// The reverse of `escaping`.
  package static func id(of name: String) -> String {
    guard name != unnamed else { return "" }
    let pieces = name.split(separator: "%", omittingEmptySubsequences: false)
    var bytes = Array(pieces[0].utf8)
    for piece in pieces.dropFirst() {
      bytes.append(UInt8(piece.prefix(2), radix: 16) ?? UInt8(ascii: "?"))
      bytes += piece.dropFirst(2).utf8
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  package static func isValid(_ name: String) -> Bool {
    isPrefix(name) && escaping(group: id(of: name)) == name
  }

  /// Whether `text`, which may be empty, has the length and the characters of an escaped name.
  package static func isPrefix(_ text: String) -> Bool {
    text.utf8.count <= 3 * maxBytes
      && text.utf8.allSatisfy { isPlain($0) || $0 == UInt8(ascii: "%") }
  }

  /// The group whose offset a cursor is; nil for other cursors.
  package static func group(ofCursor name: String) -> String? {
    guard name.utf8.starts(with: cursorPrefix.utf8) else { return nil }
    return String(decoding: name.utf8.dropFirst(cursorPrefix.utf8.count), as: UTF8.self)
  }

  private static func isPlain(_ byte: UInt8) -> Bool {
    (0x61...0x7A).contains(byte | 0x20) || (0x30...0x39).contains(byte) || "._-".utf8.contains(byte)
  }
}
