/// Tells which hosts are this machine.
package enum Loopback {
  /// Whether a host is this machine for certain. Other names than `localhost` can mean any machine.
  /// - Parameter host: without a port, and without the brackets of an IPv6 address.
  package static func contains(_ host: some StringProtocol) -> Bool {
    let parts = host.split(separator: ".", omittingEmptySubsequences: false).map { UInt8($0) }
    return host.lowercased() == "localhost" || host == "::1"
      || parts.count == 4 && parts[0] == 127 && !parts.contains(nil)
  }
}
