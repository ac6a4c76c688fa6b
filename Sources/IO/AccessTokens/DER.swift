/// Encodes keys and signatures in DER (ITU-T X.690), as OpenSSL expects them.
enum DER {
  /// Algorithm identifiers: the object identifiers of the kind of key and of its curve.
  private static let rsa: [UInt8] = [
    0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01, 0x05, 0x00,
  ]
  private static let p256: [UInt8] = [
    0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01,
    0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07,
  ]
  private static let p384: [UInt8] = [
    0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01,
    0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x22,
  ]
  private static let p521: [UInt8] = [
    0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01,
    0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23,
  ]
  private static let ed25519: [UInt8] = [0x06, 0x03, 0x2b, 0x65, 0x70]

  // Public keys (SubjectPublicKeyInfo, RFC 5280 section 4.1). Numbers and coordinates are big-endian.

  static func rsaKey(modulus: [UInt8], exponent: [UInt8]) -> [UInt8] {
    publicKey(rsa, sequence(integer(modulus) + integer(exponent)))
  }

  static func p256Key(x: [UInt8], y: [UInt8]) -> [UInt8] { publicKey(p256, [4] + x + y) }
  static func p384Key(x: [UInt8], y: [UInt8]) -> [UInt8] { publicKey(p384, [4] + x + y) }
  /// Every second coordinate of P-521 begins with a zero byte, which some issuers leave out.
  static func p521Key(x: [UInt8], y: [UInt8]) -> [UInt8] {
    let padded = [x, y].flatMap { [UInt8](repeating: 0, count: max(0, 66 - $0.count)) + $0 }
    return publicKey(p521, [4] + padded)
  }
  static func ed25519Key(_ x: [UInt8]) -> [UInt8] { publicKey(ed25519, x) }

  private static func publicKey(_ algorithm: [UInt8], _ key: [UInt8]) -> [UInt8] {
    sequence(sequence(algorithm) + value(tag: 0x03, [0] + key))
  }

  /// An ECDSA signature from its numbers r and s, which have the same length.
  static func signature(_ numbers: [UInt8]) -> [UInt8] {
    let half = numbers.count / 2
    return sequence(integer(numbers.prefix(half)) + integer(numbers.dropFirst(half)))
  }

  private static func sequence(_ content: [UInt8]) -> [UInt8] { value(tag: 0x30, content) }

  /// Encodes an unsigned number.
  private static func integer(_ number: some Collection<UInt8>) -> [UInt8] {
    let digits = [UInt8](number.drop { $0 == 0 })
    // A first bit of 1 would make the number negative, so a zero byte precedes it.
    return value(tag: 0x02, (digits.first ?? 0x80) < 0x80 ? digits : [0] + digits)
  }

  private static func value(tag: UInt8, _ content: [UInt8]) -> [UInt8] {
    var length: [UInt8] = []
    var rest = content.count
    repeat {
      length.insert(UInt8(truncatingIfNeeded: rest), at: 0)
      rest >>= 8
    } while rest > 0
    if content.count >= 0x80 { length.insert(0x80 | UInt8(length.count), at: 0) }
    return [tag] + length + content
  }
}
