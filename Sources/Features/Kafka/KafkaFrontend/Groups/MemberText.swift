import GroupCoordinator

/// Keeps the names that the coordinator compares or hashes short, and in ASCII. Swift normalizes other strings first, which
/// takes time that grows with the square of their length.
enum MemberText {
  /// Of an instance, a protocol and its type. A longer client id is cut.
  static let maxNameBytes = 255
  private static let maxIDBytes = 2 * maxNameBytes
  /// No member has this id or instance.
  private static let impossible = String(repeating: "?", count: maxNameBytes + 1)

  static func isProtocol(_ name: String) -> Bool { isASCII(name, maxBytes: maxNameBytes) }

  /// - Parameter history: the cluster's current one.
  static func newID(for name: String, history: UInt64) -> String {
    let start = name.utf8.prefix(maxNameBytes).map { $0 < 0x80 ? $0 : UInt8(ascii: "_") }
    return "\(String(decoding: start, as: UTF8.self))-\(randomID())-\(history)"
  }

  static func randomID() -> String {
    (0..<2).map { _ in String(UInt64.random(in: 1 << 63 ... .max), radix: 16) }.joined()
  }

  static func client(_ id: String) -> String {
    String(decoding: id.utf8.prefix(maxNameBytes), as: UTF8.self)
  }

  /// The reverse of `newID`; nil for an id of another form, which a client has chosen.
  static func history(ofID id: String) -> UInt64? {
    let parts: [Substring] = id.split(separator: "-", omittingEmptySubsequences: false).suffix(3)
    guard parts.count == 3, parts[1].utf8.count == 32, parts[1].allSatisfy(\.isHexDigit) else {
      return nil
    }
    return UInt64(parts[2])
  }

  /// An id in a request.
  static func id(_ given: String) -> String {
    isASCII(given, maxBytes: maxIDBytes) ? given : impossible
  }

  /// Instances are compared by their bytes, and so may have any characters.
  static func claim(_ given: String, instance: String? = nil, generation: Int32 = -1)
    -> KafkaMemberClaim
  {
    let instance = instance.map { $0.utf8.count <= maxNameBytes ? $0 : impossible }
    return KafkaMemberClaim(id(given), instance: instance, generation: generation)
  }

  private static func isASCII(_ text: String, maxBytes: Int) -> Bool {
    text.utf8.count <= maxBytes && text.utf8.allSatisfy { $0 < 0x80 }
  }
}
