import HTTP1
import LogAPI
import LogOperations
import RPC

/// Refuses requests that a page of another site makes in a user's browser. The browser would add the user's client
/// certificate to them, or reach a server on the user's own machine.
extension HTTPExchange {
  /// The request's origin, if it is one of these. Methods can administer the cluster, so they are only for this port's own pages.
  func origin(among allowed: [String]) -> String? {
    allowed.isEmpty || request.isForMethod
      ? nil
      : request.firstValue("origin").flatMap { allowed.contains($0.lowercased()) ? $0 : nil }
  }

  /// The status that refuses a request made by a page of another site; nil for all others.
  /// - Parameter isAllowed: whether the site may make this request.
  /// - Parameter names: those of this server, or of a proxy in front of it.
  /// - Parameter isExposed: whether the port has no TLS and listens beyond loopback.
  func crossSiteRefusal(isAllowed: Bool, names: [String], isExposed: Bool) -> OperationError? {
    let hosts = request.values("host")
    guard hosts.count == 1 else { return .badRequest("the request needs one Host header") }
    // Without TLS, nothing proves that a name is this server's. An attacker may have set the address of their own name to
    // this machine (DNS rebinding). That is impossible with an IP address.
    let name: String = client.usesTLS ? "" : Self.name(in: hosts[0])
    let isUnproven: Bool = !client.usesTLS && !Loopback.contains(name)
    if isUnproven, !names.contains(name), !(isExposed && IPNetwork.isAddress(name)) {
      return .foreign("the host \(name) is not in http.hosts")
    }
    if isAllowed { return nil }
    let rule: String = request.isForMethod ? "may not call methods" : "is not in http.origins"
    // Only the browser knows the origin under which a proxy serves this port. No page can set this header.
    let site: String? = request.firstValue("sec-fetch-site")
    if site == "same-origin" { return nil }
    if let site, site != "none" {
      return .foreign("it comes from a page of another site, which \(rule)")
    }
    // For browsers without that header. A proxy may have ended TLS.
    var own: [String] {
      (client.usesTLS ? ["https://"] : ["https://", "http://"]).map { $0 + hosts[0].lowercased() }
    }
    if let origin = request.firstValue("origin"), !own.contains(origin.lowercased()) {
      return .foreign(
        "it comes from a page of \(origin), which \(rule); a proxy must pass on the header Host")
    }
    // To other names than loopback's, browsers send Sec-Fetch-Site only with TLS. A GET for an image or script has no Origin.
    if isExposed || isUnproven, let page = request.firstValue("referer")?.lowercased(),
      !own.contains(where: { page.hasPrefix($0 + "/") })
    {
      return .foreign("it comes from a page of another site, which \(rule)")
    }
    return nil
  }

  private static func name(in host: String) -> String {
    (host.hasPrefix("[") ? host.dropFirst().prefix { $0 != "]" } : host.prefix { $0 != ":" })
      .lowercased()
  }
}

/// The headers that let a page of an allowed origin use a response (the Fetch standard's CORS protocol).
enum CORS {
  /// Makes a browser withhold a response from a page of another site that has hidden its Referer.
  static let noEmbedding: (name: String, value: String) = (
    "cross-origin-resource-policy", "same-origin"
  )

  static func headers(for origin: String) -> Headers {
    [
      ("access-control-allow-origin", origin), ("access-control-allow-credentials", "true"),
      (
        "access-control-expose-headers",
        "stream-next-offset, stream-cursor, stream-up-to-date, stream-closed, stream-ttl, stream-expires-at, "
          + "stream-sse-data-encoding, producer-epoch, producer-seq, producer-expected-seq, producer-received-seq, "
          + "distlog-start-offset, distlog-partition, distlog-partitions, distlog-compact, distlog-index, distlog-guard, distlog-lost-records, distlog-open-transaction, etag, location, retry-after, x-request-id"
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
          + "stream-expires-at, stream-closed, producer-id, producer-epoch, producer-seq, traceparent, tracestate, distlog-partitions, distlog-guard, "
          + LogSetting.headers.joined(separator: ", ")
      ),
      ("access-control-max-age", "600"),
    ])
}

extension OperationError {
  fileprivate static func foreign(_ why: String) -> OperationError {
    OperationError(reason: .crossSite, "the request is refused: \(why)")
  }
}
