import NIOCore

/// Limits on what a client may send, and how slowly.
enum HTTPLimits {
  static let bodyBytes = 4 << 20
  static let uriBytes: Int = 16 << 10
  /// For one header. A guard has the keys of a URI in base64, and its client must be able to send it back.
  static let headerBytes: Int = uriBytes / 2 * 3
  /// Maximum time from the connection to the first complete request head, the TLS handshake included.
  static let firstRequest = TimeAmount.seconds(10)
  /// Maximum time between two parts of a request's body.
  static let nextPart = TimeAmount.seconds(10)
  /// Maximum time from a request's head to its end.
  static let request = TimeAmount.minutes(5)
  /// Time in which the client must close a connection after its last response.
  static let lastInput = TimeAmount.seconds(2)
  /// Time in which a client must have read a response.
  static let response = TimeAmount.seconds(60)
  /// Maximum time that a connection stays open without a new request.
  static let idle = TimeAmount.seconds(60)
  /// The same when the server stops.
  static let idleWhenStopping: TimeAmount = .milliseconds(500)
}
