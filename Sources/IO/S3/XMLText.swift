internal import Foundation

/// A part of an XML document of S3. Its elements have no namespace prefixes, and none contains another of its name.
package struct XMLText {
  private let bytes: ArraySlice<UInt8>

  package init(bytes: ArraySlice<UInt8>) { self.bytes = bytes }

  /// The name of the outermost element.
  package var rootName: String? {
    var position: Int = bytes.startIndex
    while let tag: Range<Int> = find("<", from: position) {
      position = tag.upperBound
      let name: ArraySlice<UInt8> = bytes[position...].prefix {
        $0 > UInt8(ascii: " ") && !"<>/".utf8.contains($0)
      }
      // Skips the declaration and comments.
      if let first: UInt8 = name.first, !"?!".utf8.contains(first) {
        return String(decoding: name, as: UTF8.self)
      }
    }
    return nil
  }

  /// The contents of all complete elements of that name, at any depth.
  package func elements(_ name: String) -> [XMLText] {
    var found: [XMLText] = []
    var position: Int = bytes.startIndex
    while let tag: Range<Int> = find("<" + name, from: position),
      let end: Range<Int> = find(">", from: tag.upperBound)
    {
      position = end.upperBound
      guard end.lowerBound == tag.upperBound || bytes[tag.upperBound] <= UInt8(ascii: " ") else {
        continue
      }
      // Like `<Key/>`, `<Key />` has no closing tag.
      if bytes[end.lowerBound - 1] == UInt8(ascii: "/") { continue }
      guard let closing: Range<Int> = find("</\(name)>", from: position) else { break }
      found.append(XMLText(bytes: bytes[position..<closing.lowerBound]))
      position = closing.upperBound
    }
    return found
  }

  /// The text of the first element of that name.
  package subscript(name: String) -> String? {
    guard let element: XMLText = elements(name).first else { return nil }
    // By bytes: in a String, `&` and `;` may form one character with a neighbor.
    let parts: [ArraySlice<UInt8>] = element.bytes.split(
      separator: UInt8(ascii: "&"), omittingEmptySubsequences: false)
    return String(decoding: parts[0] + parts.dropFirst().flatMap(Self.resolved), as: UTF8.self)
  }

  /// - Parameter text: what follows an ampersand.
  private static func resolved(_ text: ArraySlice<UInt8>) -> [UInt8] {
    guard let end: Int = text.firstIndex(of: UInt8(ascii: ";")),
      let scalar: Unicode.Scalar = scalar(named: String(decoding: text[..<end], as: UTF8.self))
    else { return [UInt8(ascii: "&")] + text }
    return Array(scalar.utf8) + text[end...].dropFirst()
  }

  private static func scalar(named name: String) -> Unicode.Scalar? {
    guard name.hasPrefix("#") else {
      return ["quot": "\"", "amp": "&", "apos": "'", "lt": "<", "gt": ">"][name]
    }
    let number: UInt32? =
      name.hasPrefix("#x") ? UInt32(name.dropFirst(2), radix: 16) : UInt32(name.dropFirst())
    return number.flatMap(Unicode.Scalar.init)
  }

  private func find(_ text: String, from start: Int) -> Range<Int>? {
    let wanted: [UInt8] = Array(text.utf8)
    return bytes[start...].withUnsafeBytes { (rest: UnsafeRawBufferPointer) -> Range<Int>? in
      guard let base: UnsafeRawPointer = rest.baseAddress else { return nil }
      var place: Int = 0
      while let hit: UnsafeMutableRawPointer = memchr(
        base + place, Int32(wanted[0]), rest.count - place)
      {
        place = base.distance(to: UnsafeRawPointer(hit))
        guard place + wanted.count <= rest.count else { break }
        if memcmp(hit, wanted, wanted.count) == 0 {
          return (start + place)..<(start + place + wanted.count)
        }
        place += 1
      }
      return nil
    }
  }
}
