import GRPCWire

/// A user's name and password, as a client has sent them.
package struct PasswordLogin: Sendable {
  package static let maxPasswordBytes: Int = 1_024

  let name: String
  let password: [UInt8]

  package init(name: String, password: [UInt8]) { (self.name, self.password) = (name, password) }

  /// Returns nil unless there is one header, of the scheme Basic (RFC 7617).
  package init?(authorization: [String]) {
    guard authorization.count == 1, case let header = authorization[0].utf8,
      (7...2 * Self.maxPasswordBytes).contains(header.count),
      zip(header, "basic ".utf8).allSatisfy({ $0 | 0x20 == $1 }),
      let pair = Base64.decode(Substring(header.dropFirst(6).drop { $0 == UInt8(ascii: " ") })),
      let colon = pair.firstIndex(of: UInt8(ascii: ":"))
    else { return nil }
    self.init(
      name: String(decoding: pair[..<colon], as: UTF8.self), password: Array(pair[(colon + 1)...]))
  }

  /// Whether a password begins like a JSON Web Token, and has its three parts. SASL PLAIN carries either.
  package static func isToken(_ password: some Collection<UInt8>) -> Bool {
    ["ey", "ew"].contains { password.starts(with: $0.utf8) } && password.count > 64
      && password.count { $0 == UInt8(ascii: ".") } == 2
  }
}
