import NIOCore

/// Limits on what a client may send, and how slowly.
enum PortLimits {
  /// As in Kafka, for Produce. Other requests are copied while they are decoded and answered.
  static let requestBytes = 100 << 20
  static let otherRequestBytes: Int = 16 << 20
  /// Enough for an access token.
  static let unauthenticatedRequestBytes = 32 << 10
  /// A further Produce waits while a connection has this many open, or uses this much memory.
  static let pipelinedRequests = 64
  static let pipelinedBytes = 16 << 20
  /// Maximum size of one write to the socket. No request starts while this much is unsent.
  static let writeBytes = 128 << 10

  /// Maximum time from the connection to the end of TLS handshake and SASL.
  static let authentication = TimeAmount.seconds(10)
  /// Maximum time between two parts of a request.
  static let nextPart = TimeAmount.seconds(30)
  /// Maximum time from a request's first byte to its last.
  static let request = TimeAmount.minutes(5)
  /// Longer than the 9 minutes after which clients close unused connections themselves.
  static let idle = TimeAmount.minutes(30)
  /// For how long input is discarded after the last response. Unread input would cause a TCP reset, and the client could
  /// lose that response.
  static let linger = TimeAmount.milliseconds(200)
  /// A stopping server answers a writer until it has been quiet for so long, but for `lastWrites` at most.
  static let quiet: TimeAmount = .milliseconds(500)
  static let lastWrites: TimeAmount = .seconds(2)
  /// For how long a connection works before it asks for another turn.
  static let turn = TimeAmount.milliseconds(1)
}
