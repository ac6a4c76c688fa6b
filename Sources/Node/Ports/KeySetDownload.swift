import Foundation
import HTTP1
import NIOCore
package import Settings
import TLS

/// Fetches the keys for access tokens from an identity provider.
package struct KeySetDownload: Sendable {
  private static let timeout = TimeAmount.seconds(5)

  private let url: String
  private let host: String
  private let port: Int
  private let target: String
  private let tls: TLSContext

  /// Nil unless `auth.jwt.jwks` is a URL.
  package init?(_ configuration: AgentConfiguration) throws(ConfigurationError) {
    guard let url = configuration.tokenKeysURL else { return nil }
    guard let parts = URLComponents(string: url), parts.scheme?.lowercased() == "https",
      parts.user == nil, let host = parts.encodedHost, !host.isEmpty,
      (1...65535).contains(parts.port ?? 443)
    else {
      throw ConfigurationError(
        "auth.jwt.jwks: a URL must be like https://login.example.com/keys: with TLS, and without a user"
      )
    }
    self.url = url
    self.host = host.filter { $0 != "[" && $0 != "]" }
    port = parts.port ?? 443
    let query = parts.percentEncodedQuery.map { "?\($0)" } ?? ""
    target = (parts.path.isEmpty ? "/" : parts.percentEncodedPath) + query
    do {
      tls = try .client(ca: configuration.tokenKeysAuthority, protocols: ["http/1.1"])
    } catch {
      throw ConfigurationError("auth.jwt.ca: \(Self.problem(error))")
    }
  }

  package func fetch() async throws(ConfigurationError) -> [UInt8] {
    do {
      return try await HTTPSDownload.get(
        target, host: host, port: port, tls: tls, timeout: Self.timeout)
    } catch {
      throw ConfigurationError(
        "cannot fetch \(url): \(Self.problem(error)); check auth.jwt.jwks and auth.jwt.ca")
    }
  }

  /// What follows the semicolon in an error of TLS is a remedy for other settings.
  private static func problem(_ error: any Error) -> Substring { "\(error)".prefix { $0 != ";" } }
}
