import Glibc

/// A range of IPv4 or IPv6 addresses, such as `10.0.0.0/8` (RFC 4632 section 3.1).
package struct IPNetwork: Sendable, CustomStringConvertible {
  package let description: String
  private let first: [UInt8]
  private let prefixBits: Int

  /// An address without a length stands for itself. Nil if it has bits beyond the length, which may be a typing error.
  package init?(_ text: String) {
    let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
    guard let bytes = Self.bytes(of: String(parts[0])),
      let bits = parts.count == 1 ? 8 * bytes.count : Int(parts[1]),
      (0...8 * bytes.count).contains(bits), Self.masked(bytes, to: bits) == bytes,
      // Clients with IPv4 are compared in that form, also on a port for IPv6.
      !bytes.starts(with: [UInt8](repeating: 0, count: 10) + [0xFF, 0xFF])
    else { return nil }
    (description, first, prefixBits) = (text, bytes, bits)
  }

  package static func isAddress(_ text: String) -> Bool { bytes(of: text) != nil }

  package func contains(_ address: String) -> Bool {
    Self.bytes(of: address).map { Self.masked($0, to: prefixBits) } == first
  }

  private static func bytes(of address: String) -> [UInt8]? {
    let isIPv6: Bool = address.contains(":")
    var bytes = [UInt8](repeating: 0, count: isIPv6 ? 16 : 4)
    return inet_pton(isIPv6 ? AF_INET6 : AF_INET, address, &bytes) == 1 ? bytes : nil
  }

  private static func masked(_ bytes: [UInt8], to bits: Int) -> [UInt8] {
    bytes.enumerated().map { (place: Int, byte: UInt8) -> UInt8 in
      byte & ~(UInt8.max >> max(0, bits - 8 * place))
    }
  }
}
