package import NIOCore
package import TLS

/// The client of a connection. Shared by all calls of the connection, on its event loop.
package final class ServerConnectionInfo {
  package let eventLoop: any EventLoop
  /// The client's identity from its certificate; nil without TLS, or if the client sent no certificate.
  package internal(set) var identity: PeerIdentity?
  /// The names by which the client knows the servers; nil if it uses the advertised ones.
  package internal(set) var externalHosts: ExternalHosts?
  /// The client's `address:port`.
  package let remoteAddress: String
  /// The client's name for limits: its certificate's subject or, without a certificate, its host.
  var caller: String { identity?.holder ?? host }
  package let host: String
  /// Who makes the calls of this connection that have no access token.
  package var authorization: (any CallAuthorization)?
  /// An object that the service stores for this connection, for example to cache decisions.
  package var attachment: AnyObject?

  init(eventLoop: any EventLoop, remoteAddress: String) {
    self.eventLoop = eventLoop
    self.remoteAddress = remoteAddress
    host = Self.host(in: remoteAddress)
  }

  /// The `address:port` of a channel's client.
  package static func address(of channel: any Channel) -> String {
    guard let address = channel.remoteAddress else { return "?" }
    var host = address.ipAddress ?? "?"
    // A port for IPv6 shows a client that uses IPv4 with this prefix (RFC 4291 section 2.5.5.2).
    let mapped = "::ffff:"
    if host.hasPrefix(mapped), host.contains(".") { host.removeFirst(mapped.count) }
    return "\(host):\(address.port ?? 0)"
  }

  /// The host in an `address:port`.
  package static func host(in address: String) -> String {
    address.lastIndex(of: ":").map { String(address[..<$0]) } ?? address
  }
}
