import LogAPI

/// A server's address, written as `host:port`, with IPv6 addresses in brackets.
public struct ServerAddress: Sendable, Hashable, CustomStringConvertible {
  /// The default port, 8400.
  public static let standardPort = 8400

  /// A host name, resolved at every connection attempt, or an IP address.
  public var host: String
  /// 1 to 65535.
  public var port: Int

  /// Creates an address without validation.
  public init(host: String, port: Int = ServerAddress.standardPort) {
    self.host = host
    self.port = port
  }

  /// Parses `host`, `host:port`, `[address]:port` or a bare IPv6 address.
  public init(_ text: String) throws(DistlogError) {
    let text = TypedText.trimmed(text)
    var host = Substring(text)
    var port: Substring?
    if text.hasPrefix("["), let close = text.firstIndex(of: "]") {
      host = text[text.index(after: text.startIndex)..<close]
      let rest = text[text.index(after: close)...]
      guard rest.isEmpty || rest.hasPrefix(":") else { throw Self.unreadable(text) }
      if rest.hasPrefix(":") { port = rest.dropFirst() }
    } else if text.utf8.filter({ $0 == UInt8(ascii: ":") }).count == 1 {
      let parts = text.split(separator: ":", omittingEmptySubsequences: false)
      host = parts[0]
      port = parts[1]
    }
    guard !host.isEmpty, !host.contains(where: { $0.isWhitespace || $0 == "/" }) else {
      throw Self.unreadable(text)
    }
    self.init(host: TypedText.host(String(host)))
    if let port {
      guard let number = Int(port), (1...65_535).contains(number) else {
        throw Self.unreadable(text)
      }
      self.port = number
    }
  }

  public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

  private static func unreadable(_ text: String) -> DistlogError {
    DistlogError(
      .configuration, reason: .badAddress,
      "\"\(text)\" is not host:port", hint: "for example localhost:8400, or [::1]:8400")
  }
}
