package import NIOCore
package import TLS

/// A channel's server address, credentials and limits.
package struct RPCChannelConfiguration: Sendable {
  /// Host name, resolved for each connection attempt, or IP address.
  package var host: String
  package var port: Int
  /// Name for which the server's certificate must be valid. nil: `host`.
  package var serverName: String?
  /// TLS configuration. nil: connect without TLS.
  package var tls: TLSContext?
  /// Replaces `tls` for each new connection, if certificates can be renewed.
  package var currentTLS: (@Sendable () -> TLSContext)?
  /// Access token to send with every call. nil: none. Without TLS, anybody on the way could read it.
  package var token: BearerToken?
  /// Metadata to send with every call, with lower-case names.
  package var metadata: [(String, String)] = []
  /// Time limit for a connection attempt, from name resolution to the server's HTTP/2 SETTINGS frame.
  package var connectTimeout: Duration = .seconds(5)
  /// Delay before the next address of the host is tried in parallel (RFC 8305 section 5).
  package var attemptDelay: Duration = .milliseconds(250)
  /// Resolves a host name to addresses, in the order to try them. Returns nil if no name server answers. May block.
  package var lookUp: @Sendable (_ host: String, _ port: Int) -> [SocketAddress]? = AddressLookUp
    .addresses
  package var backoff = Backoff()
  /// Time without data from the server after which a PING is sent. nil: never.
  package var keepaliveInterval: Duration? = .seconds(20)
  /// Maximum time without data after the PING. Then the connection is closed as lost.
  package var keepaliveTimeout: Duration = .seconds(10)
  /// Initial HTTP/2 flow-control window of each stream, in bytes.
  package var streamWindow = 1 << 20
  /// Maximum size of a response message, in bytes.
  package var maxMessageBytes = 16 << 20
  /// Maximum number of calls that wait for a connection or for a free stream.
  package var maxWaitingCalls = 10_000
  package var userAgent = "distlog-swift"

  package init(host: String, port: Int, serverName: String? = nil, tls: TLSContext? = nil) {
    self.host = host
    self.port = port
    self.serverName = serverName
    self.tls = tls
  }

  /// `host:port`, with an IPv6 address in brackets, for messages and the `:authority` header.
  package var authority: String {
    host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
  }
}
