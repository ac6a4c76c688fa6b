import HTTP1
package import Settings
import TLS

/// Fetches the keys for access tokens from an identity provider.
package struct KeySetDownload: Sendable {
  private static let timeout: Duration = .seconds(5)
  private static let maxBytes: Int = 1 << 20

  private let url: String
  private let address: HTTPAddress
  private let tls: TLSContext

  /// Nil unless `auth.jwt.jwks` is a URL.
  package init?(_ configuration: AgentConfiguration) throws(ConfigurationError) {
    guard let url = configuration.tokenKeysURL else { return nil }
    guard let address = HTTPAddress(url: url), address.isSecure else {
      throw ConfigurationError(
        "auth.jwt.jwks: a URL must be like https://login.example.com/keys: with TLS, and without a user"
      )
    }
    self.url = url
    self.address = address
    do {
      tls = try .client(ca: configuration.tokenKeysAuthority, protocols: ["http/1.1"])
    } catch {
      throw ConfigurationError("auth.jwt.ca: \(Self.problem(error))")
    }
  }

  package func fetch() async throws(ConfigurationError) -> [UInt8] {
    let problem: String
    do {
      let response: HTTPClientConnection.Response = try await HTTPClientConnection.get(
        address, tls: tls, headers: [("user-agent", "distlogd"), ("accept-encoding", "identity")],
        maxBytes: Self.maxBytes, timeout: Self.timeout)
      if response.status == 200, !response.isCut { return response.body }
      let place: String = response["location"].map { ", and points to \($0.prefix(200))" } ?? ""
      problem =
        response.status == 200
        ? "the response has more than \(Self.maxBytes) bytes"
        : "the response has status \(response.status)\(place)"
    } catch {
      problem = String(Self.problem(error))
    }
    throw ConfigurationError("cannot fetch \(url): \(problem); check auth.jwt.jwks and auth.jwt.ca")
  }

  /// What follows the semicolon in an error of TLS is a remedy for other settings.
  private static func problem(_ error: any Error) -> Substring { "\(error)".prefix { $0 != ";" } }
}
