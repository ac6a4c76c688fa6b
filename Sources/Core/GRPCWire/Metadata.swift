import Protobuf

/// The headers or trailers of a call, in order, with lower-case names.
@usableFromInline package struct Metadata: Equatable, Sendable {
  @usableFromInline package struct Entry: Equatable, Sendable {
    package var name: String
    package var value: String
  }

  @usableFromInline package private(set) var entries: [Entry] = []

  package init() {}

  package init(_ pairs: [(String, String)]) {
    for (name, value) in pairs { add(name, value) }
  }

  @inlinable package var isEmpty: Bool { entries.isEmpty }

  /// Appends a header. The name is converted to lower case, as HTTP/2 requires.
  package mutating func add(_ name: String, _ value: String) {
    // Names received over HTTP/2 are lower-case already and need no new string.
    let isLower = name.utf8.allSatisfy { $0 < UInt8(ascii: "A") || $0 > UInt8(ascii: "Z") }
    entries.append(Entry(name: isLower ? name : name.lowercased(), value: value))
  }

  /// Appends a binary header, whose name must end in "-bin".
  package mutating func add(_ name: String, bytes: [UInt8]) {
    precondition(name.hasSuffix("-bin"), "the name of binary header \(name) must end in -bin")
    add(name, Base64.encode(bytes))
  }

  /// The first value of a header. `name` must be lower-case.
  package subscript(name: String) -> String? {
    entries.first { $0.name.isExactly(name) }?.value
  }

  /// All values of a header. `name` must be lower-case.
  package func values(_ name: String) -> [String] {
    entries.lazy.filter { $0.name.isExactly(name) }.map(\.value)
  }

  /// All values of a binary header; nil if one of them is not base64. A client may send the values in several headers,
  /// or in one header, separated by commas.
  package func binaryValues(_ name: String) -> [[UInt8]]? {
    var all: [[UInt8]] = []
    for joined in values(name) {
      guard let bytes = Self.binaryValues(joined: joined) else { return nil }
      all += bytes
    }
    return all
  }

  /// Decodes the comma-separated values of one binary header; nil if one is not base64.
  static func binaryValues(joined: String) -> [[UInt8]]? {
    var all: [[UInt8]] = []
    for value in joined.utf8.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false) {
      guard let bytes = Base64.decode(Substring(value).trimmingSpaces()) else { return nil }
      all.append(bytes)
    }
    return all
  }
}

extension Substring {
  /// Removes spaces and tabs at both ends (RFC 9110 section 5.6.3).
  func trimmingSpaces() -> Substring {
    var text = utf8
    while let first = text.first, first == 0x20 || first == 0x09 { text.removeFirst() }
    while let last = text.last, last == 0x20 || last == 0x09 { text.removeLast() }
    return Substring(text)
  }
}
