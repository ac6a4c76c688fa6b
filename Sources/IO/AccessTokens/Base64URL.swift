internal import GRPCWire

/// Base64 with the URL-safe alphabet, without padding (RFC 7515 section 2).
enum Base64URL {
  static func encode(_ bytes: [UInt8]) -> String { Base64.encode(bytes, alphabet: .urlSafe) }

  /// Accepts only what `encode` returns: no padding, no other alphabet, and zeros in the unused bits of the last digit.
  static func decode(_ text: some Collection<UInt8>) -> [UInt8]? {
    guard let bytes = Base64.decode(String(decoding: text, as: UTF8.self), alphabet: .urlSafe),
      encode(bytes).utf8.elementsEqual(text)
    else { return nil }
    return bytes
  }
}
