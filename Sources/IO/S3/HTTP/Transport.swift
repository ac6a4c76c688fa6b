internal import CommitLog

/// Carries HTTP requests. Calls block, and any number of threads may make them.
protocol Transport: Sendable {
  func perform(_ request: HTTPRequest) throws(TransportFailure) -> S3Response
  /// Makes running and later requests fail.
  func cancel()
  var isCancelled: Bool { get }
}

/// A request as it is sent.
struct HTTPRequest: Sendable {
  var method: String
  var url: String
  /// By name in lower case.
  var headers: [String: String] = [:]
  var body: [UInt8] = []
  var route: Route
  /// Whether a successful response is an object, which may be large and have any contents.
  var readsObject: Bool = false
}

/// How requests reach a host.
struct Route: Sendable, Equatable {
  /// A PEM file that replaces the system's CAs.
  var authority: String?
  /// What to do if the host's certificate is not trusted.
  var trustAdvice: String?
  var proxy: Proxy?
  /// The limit of a whole request. Without one, only a stalled transfer ends early.
  var timeoutSeconds: Int?
}

/// The HTTP proxy of `bucket.proxy`.
struct Proxy: Sendable, Equatable {
  var url: String
  /// A PEM file that is trusted beside the system's CAs.
  var authority: String?

  var usesTLS: Bool { url.hasPrefix("https://") }
}

/// A request without a complete response.
struct TransportFailure: Error {
  enum Cause: Equatable {
    /// A name was not resolved, or a connection was refused or broke.
    case broken
    case timedOut
    case untrustedHost, untrustedProxy
    /// The proxy has answered with this status instead of passing the request on.
    case proxyStatus(Int)
    /// The same request would fail again.
    case lasting
  }

  var text: String
  var cause: Cause = .lasting

  var kind: ObjectStoreError.Kind {
    switch cause {
    case .broken, .timedOut, .lasting: .unavailable
    case .untrustedHost, .untrustedProxy: .denied
    case .proxyStatus(let status): S3Response(status: status).failureKind
    }
  }

  var isTransient: Bool { kind == .unavailable && cause != .lasting }

  /// The text, and the remedy if there is one.
  func explanation(for route: Route) -> String {
    let remedy: String? =
      switch cause {
      case .untrustedHost: route.trustAdvice
      case .untrustedProxy: "add the proxy's CA to bucket.ca, and check the host in bucket.proxy"
      case .proxyStatus(407): "let this machine use bucket.proxy without a password"
      case .proxyStatus where !isTransient: "let the proxy allow CONNECT to this host and port"
      default: nil
      }
    return text + (route.proxy == nil ? "" : " (through bucket.proxy)")
      + (remedy.map { "; " + $0 } ?? "")
  }
}
