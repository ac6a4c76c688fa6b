import CNghttp2

/// Checks that a header block of a request is well-formed (RFC 9113 sections 8.2, 8.3 and 8.5). nghttp2 can do that, too,
/// but it reads every byte again when HPACK repeats a field. Here a repeated field keeps its `Role`.
struct RequestRules {
  /// What a field is to these rules. It depends only on the name and the value.
  struct Role: OptionSet {
    let rawValue: UInt16

    static var method: Role { Role(rawValue: 1) }
    static var scheme: Role { Role(rawValue: 2) }
    static var path: Role { Role(rawValue: 4) }
    static var authority: Role { Role(rawValue: 8) }
    static var host: Role { Role(rawValue: 16) }
    static var contentLength: Role { Role(rawValue: 32) }
    /// Not a pseudo-header.
    static var regular: Role { Role(rawValue: 64) }
    static var invalid: Role { Role(rawValue: 128) }

    static var pseudoHeaders: Role { method.union(scheme).union(path).union(authority) }
    static var unique: Role { pseudoHeaders.union(host).union(contentLength) }
  }

  /// The roles that the next field must not have.
  private var forbidden: Role
  private var seen: Role = Role(rawValue: 0)

  /// Trailers must not route or frame the request (RFC 9110 section 6.5.1).
  init(isTrailers: Bool) { forbidden = isTrailers ? Role.invalid.union(.unique) : .invalid }

  /// Returns false if a field with this role must not come next.
  mutating func accept(_ role: Role) -> Bool {
    guard forbidden.isDisjoint(with: role) else { return false }
    seen.formUnion(role)
    forbidden.formUnion(role.intersection(.unique))
    if role.contains(.regular) { forbidden.formUnion(.pseudoHeaders) }
    return true
  }

  /// Whether the accepted fields, which `block` has, name the method and the target of a request.
  func isComplete(_ block: HTTP2HeaderBlock) -> Bool {
    guard let method: UnsafeRawBufferPointer = block.value(in: .method) else { return false }
    if method.equals("CONNECT") {
      return seen.intersection(.pseudoHeaders) == Role.method.union(.authority)
    }
    guard let scheme: UnsafeRawBufferPointer = block.value(in: .scheme),
      let path: UnsafeRawBufferPointer = block.value(in: .path),
      seen.contains(.authority) || seen.contains(.host)
    else { return false }
    if path.first == UInt8(ascii: "/") { return true }
    if method.equals("OPTIONS"), path.equals("*") { return true }
    return !Self.spells("http", scheme) && !Self.spells("https", scheme)
  }

  /// The size of the body that `block` announces, in bytes.
  func contentLength(_ block: HTTP2HeaderBlock) -> Int? {
    guard seen.contains(.contentLength) else { return nil }
    return block.value(in: .contentLength).flatMap(Self.number)
  }

  static func role(name: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) -> Role {
    if name.first == UInt8(ascii: ":") { return role(pseudoHeader: name, value) }
    guard nghttp2_check_header_name(start(name), name.count) != 0,
      nghttp2_check_header_value(start(value), value.count) != 0,
      !isSpace(value.first), !isSpace(value.last)
    else { return .invalid }
    if name.equals("te") { return spells("trailers", value) ? .regular : .invalid }
    if name.equals("host") { return isAuthority(value) ? Role.host.union(.regular) : .invalid }
    if name.equals("content-length") {
      return number(value) == nil ? .invalid : Role.contentLength.union(.regular)
    }
    let isForConnection: Bool =
      name.equals("connection") || name.equals("keep-alive") || name.equals("proxy-connection")
      || name.equals("transfer-encoding") || name.equals("upgrade")
    return isForConnection ? .invalid : .regular
  }

  private static func role(
    pseudoHeader name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer
  ) -> Role {
    guard let first: UInt8 = value.first else { return .invalid }
    if name.equals(":path"), value.allSatisfy({ $0 > 0x20 && $0 != 0x7F }) { return .path }
    if name.equals(":method"), isAlphanumeric(value, or: "!#$%&'*+-.^_`|~") { return .method }
    if name.equals(":scheme"), isLetter(first), isAlphanumeric(value, or: "+-.") { return .scheme }
    if name.equals(":authority"), isAuthority(value) { return .authority }
    return .invalid
  }

  private static func start(_ bytes: UnsafeRawBufferPointer) -> UnsafePointer<UInt8>? {
    bytes.baseAddress?.assumingMemoryBound(to: UInt8.self)
  }

  private static func isAuthority(_ value: UnsafeRawBufferPointer) -> Bool {
    !value.isEmpty && nghttp2_check_authority(start(value), value.count) != 0
  }

  private static func number(_ value: UnsafeRawBufferPointer) -> Int? {
    value.allSatisfy(isDigit) ? Int(String(decoding: value, as: UTF8.self)) : nil
  }

  /// Whether `value` is `word`, which has only lower-case letters, in any case.
  private static func spells(_ word: String, _ value: UnsafeRawBufferPointer) -> Bool {
    value.elementsEqual(word.utf8) { (byte: UInt8, letter: UInt8) in byte | 0x20 == letter }
  }

  private static func isAlphanumeric(_ value: UnsafeRawBufferPointer, or signs: String) -> Bool {
    value.allSatisfy { isLetter($0) || isDigit($0) || signs.utf8.contains($0) }
  }

  private static func isLetter(_ byte: UInt8) -> Bool { (byte | 0x20) &- UInt8(ascii: "a") < 26 }
  private static func isDigit(_ byte: UInt8) -> Bool { byte &- UInt8(ascii: "0") < 10 }
  private static func isSpace(_ byte: UInt8?) -> Bool { byte == 0x20 || byte == 0x09 }
}
