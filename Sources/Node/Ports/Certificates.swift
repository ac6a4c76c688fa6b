import Foundation
package import Logging
package import RPC
package import Settings
package import TLS

/// The TLS configurations of a server, made from its certificate files.
package struct Certificates: Sendable {
  let rpc: TLSContext
  /// Nil if no port speaks HTTP with TLS.
  let http: TLSContext?
  /// For connections to other servers.
  package let peers: TLSContext
  /// For connections to the collector of traces; nil if there is none, or if it is reached without TLS.
  let collector: TLSContext?
  /// Whether the client of a connection is a server of this cluster.
  package let isPeer: @Sendable (ServerConnectionInfo) -> Bool

  /// - Throws: `TLSError` or `ConfigurationError`. The error names the file.
  package init(_ configuration: AgentConfiguration) throws {
    rpc = try Self.server(configuration, protocols: ["h2"])
    http =
      configuration.listenHTTP != nil && configuration.usesHTTPS
      ? try Self.server(configuration, protocols: ["http/1.1"]) : nil
    peers = try TLSContext.client(
      ca: configuration.authority, certificate: configuration.certificate, key: configuration.key)
    collector = configuration.collector?.usesTLS == true ? try Self.collector(configuration) : nil
    let names = PeerNames(configuration.peerNames, own: rpc.certificate?.commonName)
    isPeer = { names.match($0.identity?.commonName) }
  }

  private static func collector(_ configuration: AgentConfiguration) throws -> TLSContext {
    let ca = configuration.collectorAuthority ?? configuration.authority
    do {
      return try .client(ca: ca, certificate: configuration.certificate, key: configuration.key)
    } catch {
      // The other files were read before. What follows the semicolon is a remedy for tls.ca.
      throw ConfigurationError(
        "trace.ca: \(error.description.prefix { $0 != ";" }); name the CA of the collector's certificate"
      )
    }
  }

  /// - Parameter protocols: names of the protocols that the port speaks, for ALPN.
  private static func server(
    _ configuration: AgentConfiguration, protocols: [String]
  ) throws -> TLSContext {
    let tls = try TLSContext.server(
      certificate: configuration.certificate, key: configuration.key,
      ca: configuration.authority, crl: configuration.revocations,
      minimumVersion: configuration.minimumTLS, clientAuth: configuration.clientAuth,
      protocols: protocols)
    guard tls.isForServers else {
      throw ConfigurationError(
        "tls.cert: \(configuration.certificate) is not a server certificate (its extended key usage"
          + " lacks serverAuth), so clients would reject it; `make certs` creates one")
    }
    return tls
  }

  /// The server's certificate, for a log line.
  package var metadata: Logger.Metadata {
    let end = Date(timeIntervalSince1970: Double(rpc.certificate?.notAfter ?? 0))
    return ["subject": "\(rpc.certificate?.subject ?? "")", "not_after": "\(end.ISO8601Format())"]
  }
}

/// Patterns for the certificate names of the cluster's servers.
private struct PeerNames {
  private let names: [String]

  /// - Parameter own: this server's certificate name, used if no names are given.
  init(_ names: [String], own: String?) {
    self.names = names.isEmpty ? own.map { [$0] } ?? [] : names
  }

  /// Whether a certificate's common name matches one of the patterns. A `*` at a pattern's end matches any suffix.
  func match(_ name: String?) -> Bool {
    guard let name, !name.isEmpty else { return false }
    return names.contains { pattern in
      pattern.utf8.last == UInt8(ascii: "*")
        ? name.utf8.starts(with: pattern.utf8.dropLast()) : name.utf8.elementsEqual(pattern.utf8)
    }
  }
}
