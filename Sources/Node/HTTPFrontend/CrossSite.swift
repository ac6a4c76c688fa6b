import HTTP1
import LogAPI
import LogOperations

/// Refuses requests that a page of another site makes in a user's browser. The browser would add the user's client
/// certificate to them, or reach a server on the user's own machine.
extension HTTPExchange {
  /// The request's origin, if it is one of these.
  func origin(among allowed: [String]) -> String? {
    allowed.isEmpty
      ? nil
      : request.values("origin").first.flatMap { allowed.contains($0.lowercased()) ? $0 : nil }
  }

  /// The status that refuses a request made by a page of another site; nil for all others.
  /// - Parameter isAllowed: whether the site may make this request.
  func crossSiteRefusal(isAllowed: Bool) -> OperationError? {
    let hosts = request.values("host")
    guard hosts.count == 1 else { return .badRequest("the request needs one Host header") }
    // Without TLS, the port is open on a loopback address only. If another host name leads there, an attacker has set
    // its address to this machine (DNS rebinding).
    if !client.usesTLS, !Self.isLoopback(hosts[0]) {
      return .foreign("the host \(hosts[0]) is not this machine")
    }
    if isAllowed { return nil }
    if let site = request.values("sec-fetch-site").first, site != "same-origin", site != "none" {
      return .foreign("it comes from a page of another site, which is not in http.origins")
    }
    let own = (client.usesTLS ? "https://" : "http://") + hosts[0]
    if let origin = request.values("origin").first, origin.lowercased() != own.lowercased() {
      return .foreign("it comes from a page of \(origin), which is not in http.origins")
    }
    return nil
  }

  private static func isLoopback(_ host: String) -> Bool {
    Loopback.contains(
      host.hasPrefix("[") ? host.dropFirst().prefix { $0 != "]" } : host.prefix { $0 != ":" })
  }
}

/// The headers that let a page of an allowed origin use a response (the Fetch standard's CORS protocol).
enum CORS {
  static func headers(for origin: String) -> Headers {
    [
      ("access-control-allow-origin", origin), ("access-control-allow-credentials", "true"),
      (
        "access-control-expose-headers",
        "stream-next-offset, stream-cursor, stream-up-to-date, stream-closed, stream-ttl, stream-expires-at, "
          + "stream-sse-data-encoding, producer-epoch, producer-seq, producer-expected-seq, producer-received-seq, "
          + "distlog-start-offset, distlog-partition, distlog-partitions, distlog-compact, distlog-lost-records, distlog-open-transaction, etag, location, retry-after, x-request-id"
      ),
    ]
  }

  static let preflight = HTTPResponse(
    204,
    headers: [
      ("access-control-allow-methods", "GET, HEAD, POST, PUT, DELETE"),
      (
        "access-control-allow-headers",
        "authorization, content-type, content-encoding, if-none-match, last-event-id, cache-control, stream-seq, stream-ttl, "
          + "stream-expires-at, stream-closed, producer-id, producer-epoch, producer-seq, traceparent, tracestate, distlog-partitions, "
          + "distlog-compact, distlog-compact-after, distlog-tombstone-retention"
      ),
      ("access-control-max-age", "600"),
    ])
}

extension OperationError {
  fileprivate static func foreign(_ why: String) -> OperationError {
    OperationError(.permissionDenied, "the request is refused: \(why)", reason: "CROSS_SITE")
  }
}
