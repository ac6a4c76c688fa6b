import RPC
import TLS

/// The host and port at which a server listens.
package struct PeerAddress: Hashable, Sendable, CustomStringConvertible {
  package var host: String
  package var port: Int
  package var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

  package init(host: String, port: Int) {
    self.host = host
    self.port = port
  }

  /// A host name has at most 253 bytes (RFC 1035 section 2.3.4).
  private static let maxBytes = 253 + ":65535".utf8.count

  /// Parses `host:port` or `[address]:port`; nil for anything else.
  package init?(_ text: String, ports: ClosedRange<Int> = 1...65535) {
    let bytes = text.utf8
    guard bytes.count <= Self.maxBytes, let colon = bytes.lastIndex(of: UInt8(ascii: ":")),
      let port = Int(text[bytes.index(after: colon)...]), ports.contains(port)
    else { return nil }
    var host = bytes[..<colon]
    if host.first == UInt8(ascii: "["), host.last == UInt8(ascii: "]") {
      host = host.dropFirst().dropLast()
    } else if host.contains(UInt8(ascii: ":")) {
      return nil
    }
    guard !host.isEmpty else { return nil }
    self.init(host: String(Substring(host)), port: port)
  }

  /// The settings of a connection to the server at this address. The timeouts are short, so that a server that no
  /// longer responds is noticed within 2 s.
  func channel(_ tls: TLSContext?) -> RPCChannelConfiguration {
    var configuration = RPCChannelConfiguration(host: host, port: port, tls: tls)
    configuration.connectTimeout = .seconds(1)
    configuration.backoff.initial = .milliseconds(50)
    configuration.backoff.maximum = .milliseconds(500)
    configuration.keepaliveInterval = .milliseconds(500)
    configuration.keepaliveTimeout = .seconds(1)
    configuration.userAgent = "distlogd"
    return configuration
  }
}
