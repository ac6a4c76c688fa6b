import COpenSSL

/// A hash function of SCRAM (RFC 5802, RFC 7677), with the functions of RFC 5802 section 2.2. The value is its bits.
package enum ScramHash: UInt32, CaseIterable, Sendable {
  case sha256 = 256
  case sha512 = 512

  /// What Kafka permits. New passwords get the least: they are random, and clients pay for each connection.
  package static let iterations: ClosedRange<UInt32> = 4_096...16_384

  package var mechanism: String { "SCRAM-SHA-\(rawValue)" }
  package var bytes: Int { Int(rawValue) / 8 }

  private var function: OpaquePointer? { self == .sha256 ? EVP_sha256() : EVP_sha512() }

  package func digest(_ message: [UInt8]) -> [UInt8] {
    output { EVP_Digest(message, message.count, $0, nil, function, nil) == 1 }
  }

  package func hmac(_ message: [UInt8], key: [UInt8]) -> [UInt8] {
    output { HMAC(function, key, Int32(key.count), message, message.count, $0, nil) != nil }
  }

  /// Takes milliseconds. As in Kafka, the password is not normalized.
  package func salted(_ password: [UInt8], salt: [UInt8], iterations: UInt32) -> [UInt8] {
    output {
      PKCS5_PBKDF2_HMAC(
        password.map(CChar.init(truncatingIfNeeded:)), Int32(password.count), salt,
        Int32(salt.count),
        Int32(clamping: iterations), function, Int32(bytes), $0) == 1
    }
  }

  private func output(_ fill: (UnsafeMutablePointer<UInt8>) -> Bool) -> [UInt8] {
    var result = [UInt8](repeating: 0, count: bytes)
    let isFilled: Bool = fill(&result)
    // Zeros in place of a key would match each other.
    precondition(isFilled, "OpenSSL cannot compute SHA-\(rawValue)")
    return result
  }
}
