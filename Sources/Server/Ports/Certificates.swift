import Foundation
package import Logging
import RPC
package import Settings
package import TLS

/// The TLS configurations of a server, made from its certificate files.
package struct Certificates: Sendable {
  package let rpc: TLSContext
  /// Nil if no port speaks HTTP with TLS.
  let http: TLSContext?
  /// Nil if no port speaks Kafka's protocol with TLS.
  let kafka: TLSContext?
  /// For connections to other servers.
  package let peers: TLSContext
  /// For connections to the collector of traces; nil if there is none, or if it is reached without TLS.
  let collector: TLSContext?
  package let peerNames: PeerNames
  package var revocations: Revocations
  /// The CA that has signed the server's certificate; nil if `tls.ca` has only one above it.
  package let authority: PeerIdentity?
  var isPeer: @Sendable (ServerConnectionInfo) -> Bool { peerNames.isPeer }

  /// - Throws: `TLSError` or `ConfigurationError`. The error names the file.
  package init(
    _ configuration: AgentConfiguration, after previous: Certificates? = nil,
    learned: RevocationLists? = nil
  ) throws {
    revocations = try Revocations(configuration, after: previous?.revocations, learned: learned)
    let lists: RevocationLists? = revocations.lists
    let external: ExternalCertificate? = try configuration.external.map {
      try ExternalCertificate(certificate: $0.certificate, key: $0.key, hosts: $0.hosts)
    }
    rpc = try Self.server(
      configuration, configuration.rpcClientAuth, external, lists, protocols: ["h2"])
    try Self.checkExternal(configuration, rpc)
    http =
      configuration.listenHTTP != nil && configuration.usesHTTPS
      ? try Self.server(
        configuration, configuration.httpClientAuth, external, lists, protocols: ["http/1.1"]) : nil
    kafka = try configuration.kafka.flatMap {
      $0.usesTLS
        ? try Self.server(configuration, $0.clientAuth, external, lists, protocols: ["kafka"]) : nil
    }
    peers = try TLSContext.client(
      ca: configuration.authority, certificate: configuration.certificate, key: configuration.key,
      crl: lists, allowsPartialChain: configuration.allowsPartialChain)
    collector = configuration.collector?.usesTLS == true ? try Self.collector(configuration) : nil
    peerNames = PeerNames(configuration, own: rpc.certificate)
    authority = try? CertificateFile(configuration.authority)
      .signers(of: CertificateFile(configuration.certificate)).max { $0.notAfter < $1.notAfter }
  }

  private static func checkExternal(_ configuration: AgentConfiguration, _ server: TLSContext)
    throws(ConfigurationError)
  {
    guard let settings = configuration.external, let external = server.external else { return }
    let (file, host) = (settings.certificate, settings.ownHost)
    guard let identity = external.identity, identity.mayBeServer else {
      throw ConfigurationError(
        "external.cert: \(file) is not a server certificate (its extended key usage lacks serverAuth)"
      )
    }
    guard external.isFor(host: host) else {
      throw ConfigurationError(
        "external.cert: \(file) is not valid for \(host), but for [\(identity.dnsNames.joined(separator: ", "))]; "
          + "add that alternative name, or change external.hosts")
    }
    guard external.isPresented(by: server, for: host) else {
      throw ConfigurationError(
        "external.hosts: tls.cert is valid for \(host), too, so no client would get external.cert; "
          + "give clients outside a name of their own")
    }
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
    _ configuration: AgentConfiguration, _ clientAuth: TLSContext.ClientAuthentication,
    _ external: ExternalCertificate?, _ lists: RevocationLists?, protocols: [String]
  ) throws -> TLSContext {
    let tls = try TLSContext.server(
      certificate: configuration.certificate, key: configuration.key,
      ca: configuration.authority, crl: lists,
      allowsPartialChain: configuration.allowsPartialChain,
      minimumVersion: configuration.minimumTLS, clientAuth: clientAuth,
      protocols: protocols, external: external)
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
    return ["subject": "\(rpc.certificate?.holder ?? "")", "not_after": "\(end.ISO8601Format())"]
  }
}
