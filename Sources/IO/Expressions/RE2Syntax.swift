/// Rewrites what RE2/J accepts and RE2 may not: `(?<name>`, which it has only since 2023, and an escaped character outside of ASCII.
enum RE2Syntax {
  private typealias Bytes = ArraySlice<UInt8>

  static func translate(_ text: String) -> String {
    var (rest, result): (Bytes, [UInt8]) = (Array(text.utf8)[...], [])
    var isInClass: Bool = false
    func has(_ start: String) -> Bool { rest.starts(with: start.utf8) }
    func keep(_ count: Int) {
      result += rest.prefix(count)
      rest = rest.dropFirst(count)
    }
    while !rest.isEmpty {
      if has("\\Q"), !isInClass {
        keep(length(of: rest, through: "\\E") ?? rest.count)
      } else if has("\\") {
        if rest.dropFirst().first ?? 0 >= 0x80 { rest.removeFirst() } else { keep(2) }
      } else if isInClass {
        isInClass = !has("]")
        keep(has("[:") ? length(of: rest, through: ":]") ?? 1 : 1)
      } else if has("[") {
        isInClass = true
        keep(has("[^") ? 2 : 1)
        // Here it is a member of the class.
        if has("]") { keep(1) }
      } else if has("(?<"), !has("(?<="), !has("(?<!") {
        keep(2)
        result.append(UInt8(ascii: "P"))
      } else {
        keep(1)
      }
    }
    return String(decoding: result, as: UTF8.self)
  }

  /// Of a quotation or a named class, which begin and end with two bytes; nil if it has no end.
  private static func length(of text: Bytes, through end: String) -> Int? {
    text.indices.dropFirst(2).first { text[$0...].starts(with: end.utf8) }
      .map { $0 - text.startIndex + 2 }
  }
}
