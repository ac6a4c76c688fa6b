import COpenSSL

/// Makes and compares bytes that nobody may guess.
package enum Secret {
  package static func random() -> [UInt8] { (0..<32).map { _ in UInt8.random(in: 0...255) } }

  /// 25 of these bytes as digits of base 36. The salts of Kafka's tools look the same.
  package static func text(_ bytes: [UInt8]) -> [UInt8] {
    bytes.prefix(25).flatMap { String($0 % 36, radix: 36).utf8 }
  }

  /// Takes the same time wherever they differ.
  package static func areEqual(_ one: [UInt8], _ other: [UInt8]) -> Bool {
    one.count == other.count && CRYPTO_memcmp(one, other, one.count) == 0
  }
}
