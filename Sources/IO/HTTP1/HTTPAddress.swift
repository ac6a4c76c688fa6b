internal import Foundation

/// Where a client sends a request.
package struct HTTPAddress: Sendable {
  package let host: String
  package let port: Int
  /// The path and the query.
  package let target: String
  package let isSecure: Bool

  package init(host: String, port: Int, target: String) {
    self.host = host
    self.port = port
    self.target = target
    isSecure = false
  }

  /// Nil unless the URL has the scheme http or https and a host, and no user.
  package init?(url: String) {
    guard let parts = URLComponents(string: url), let scheme = parts.scheme?.lowercased(),
      scheme == "http" || scheme == "https", parts.user == nil,
      let host = parts.encodedHost, !host.isEmpty,
      parts.rangeOfPort?.isEmpty != false || (1...65535).contains(parts.port ?? 0)
    else { return nil }
    isSecure = scheme == "https"
    self.host = host.filter { $0 != "[" && $0 != "]" }
    port = parts.port ?? (isSecure ? 443 : 80)
    let query: String = parts.percentEncodedQuery.map { "?\($0)" } ?? ""
    target = (parts.path.isEmpty ? "/" : parts.percentEncodedPath) + query
  }

  /// The value of the header `Host`.
  package var authority: String {
    (host.contains(":") ? "[\(host)]" : host) + (port == (isSecure ? 443 : 80) ? "" : ":\(port)")
  }
}
