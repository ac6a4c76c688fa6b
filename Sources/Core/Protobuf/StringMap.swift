/// A protobuf field of type `map<string, string>`.
package typealias StringMap = WireMap<String>
/// A protobuf field of type `map<string, uint64>`.
package typealias NumberMap = WireMap<UInt64>

/// A protobuf map field with string keys. Of two entries with the same key, the later one wins.
///
/// Keys are compared byte by byte (`isExactly`) and written in byte order, so that equal maps have equal encodings. For
/// keys from untrusted clients, use a `WireMap` instead of a `Dictionary`, whose comparisons a crafted key can slow
/// down.
package struct WireMap<Value: Sendable>: Sendable {
  private struct Key: Hashable, Sendable {
    let text: String

    static func == (left: Key, right: Key) -> Bool { left.text.isExactly(right.text) }

    func hash(into hasher: inout Hasher) {
      var text = text
      text.withUTF8 { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    }
  }

  // An empty literal would look up the metadata of a tuple type each time.
  private var values = [Key: Value]()

  package init() {}

  package init(_ pairs: [(String, Value)]) {
    for (key, value) in pairs { self[key] = value }
  }

  package subscript(key: String) -> Value? {
    get { values[Key(text: key)] }
    _modify { yield &values[Key(text: key)] }
  }

  package var count: Int { values.count }

  /// The entries, sorted by the bytes of their keys.
  package var pairs: [(key: String, value: Value)] {
    guard !values.isEmpty else { return [] }
    return values.map { (key: $0.key.text, value: $0.value) }
      .sorted { $0.key.utf8.lexicographicallyPrecedes($1.key.utf8) }
  }
}

extension WireMap: Equatable where Value: Equatable {}

extension StringProtocol {
  /// Whether both strings have the same bytes. Use it instead of `==` for untrusted strings: `==` also accepts
  /// canonically equivalent Unicode, and crafted strings make it take quadratic time.
  @inlinable
  package func isExactly(_ other: some StringProtocol) -> Bool {
    utf8.count == other.utf8.count && utf8.elementsEqual(other.utf8)
  }
}

extension String {
  /// Whether the string has these bytes in UTF-8.
  package func isExactly(_ bytes: UnsafeRawBufferPointer) -> Bool {
    var text = self
    return text.withUTF8 { own in
      guard own.count == bytes.count else { return false }
      // Without an early end, the compiler compares many bytes at once.
      var difference: UInt8 = 0
      for place in 0..<own.count { difference |= own[place] ^ bytes[place] }
      return difference == 0
    }
  }
}

extension WireReader {
  /// Reads one entry of a string map. An entry that contains an unknown field is ignored as a whole, as in upb,
  /// Google's C implementation of protobuf.
  package mutating func entry(into map: inout StringMap, field: UInt32) throws(ProtobufError) {
    var entry = try nested()
    var key = ""
    var value = ""
    var isKnown = true
    while let tag = try entry.next() {
      switch tag {
      case .length(1): key = try entry.string(field: field)
      case .length(2): value = try entry.string(field: field)
      default:
        try entry.skip(tag)
        isKnown = false
      }
    }
    if isKnown { map[key] = value }
  }

  /// Reads one entry of a map from strings to numbers. An entry that contains an unknown field is ignored as a whole.
  package mutating func entry(into map: inout NumberMap, field: UInt32) throws(ProtobufError) {
    var entry = try nested()
    var key = ""
    var value: UInt64 = 0
    var isKnown = true
    while let tag = try entry.next() {
      switch tag {
      case .length(1): key = try entry.string(field: field)
      case .varint(2): value = try entry.varint()
      default:
        try entry.skip(tag)
        isKnown = false
      }
    }
    if isKnown { map[key] = value }
  }
}

extension WireWriter {
  /// Writes a string map. Each entry has key and value, even if they are empty.
  package mutating func map(_ field: UInt32, _ map: StringMap) {
    for (key, value) in map.pairs {
      nested(field) { entry in
        entry.string(1, key, always: true)
        entry.string(2, value, always: true)
      }
    }
  }

  /// Writes a map from strings to numbers. Each entry has key and value, even if they are empty or 0.
  package mutating func map(_ field: UInt32, _ map: NumberMap) {
    for (key, value) in map.pairs {
      nested(field) { entry in
        entry.string(1, key, always: true)
        entry.varint(2, value, always: true)
      }
    }
  }
}
