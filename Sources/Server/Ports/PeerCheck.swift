import ReplicaRunner
package import Settings
import TLS

/// Finds out whether servers with the same settings and such certificates could connect to each other.
package struct PeerCheck {
  /// Why they cannot.
  package private(set) var obstacles: [String] = []
  /// What works only if the other servers are set up differently, or may surprise.
  package private(set) var doubts: [String] = []
  /// How others than intended could be admitted. This concerns a single server, too.
  package private(set) var risks: [String] = []
  /// Whether the settings name other servers. A single server needs no certificate that is good for peers.
  package let hasPeers: Bool

  /// - Parameter names: those in force, which a reload of the certificates does not change.
  package init(
    _ configuration: AgentConfiguration, _ certificates: Certificates, _ names: PeerNames
  ) {
    hasPeers = configuration.seeds.contains { $0 != configuration.advertised }
    guard let own = certificates.rpc.certificate else { return }
    checkHandshake(configuration, certificates, own)
    checkName(configuration, names, own)
    findRisks(configuration, names)
    if certificates.kafka != nil, let host = configuration.kafka?.advertised.host {
      do {
        try certificates.rpc.rehearse(with: certificates.peers, host: host, peer: "this server")
      } catch {
        if error.isWrongHost {
          doubts.append(
            "Kafka's clients will reject tls.cert, which is not valid for \(host); add that alternative name, or change advertise.kafka"
          )
        }
      }
    }
    obstacles = obstacles.map { "other servers cannot connect: \($0)" }
  }

  private mutating func findRisks(_ configuration: AgentConfiguration, _ names: PeerNames) {
    for pattern in names.patterns where pattern.hasSuffix("*") {
      risks.append(
        "tls.peerNames: \(pattern) also makes a client with such a name a server, unless its certificate is for "
          + "clientAuth only; list the servers' names")
    }
    guard let path = configuration.external?.certificate, let file = try? CertificateFile(path)
    else { return }
    if (try? file.refusal(by: configuration.authority, asServer: true)) == .some(nil) {
      risks.append(
        "tls.ca has the CA of external.cert, and so admits all its clients; if it is a public CA, remove it there"
      )
    }
  }

  private mutating func checkHandshake(
    _ configuration: AgentConfiguration, _ certificates: Certificates, _ own: PeerIdentity
  ) {
    let advertised = configuration.advertised.host
    let hosts = own.ipAddresses + own.dnsNames
    let host = ["0.0.0.0", "::"].contains(advertised) ? hosts.first ?? advertised : advertised
    do {
      try certificates.rpc.rehearse(
        with: certificates.peers, host: host, peer: "this server (tls.cert)")
    } catch  where error.isUnknownAuthority {
      obstacles.append(
        "tls.cert is signed by an unknown CA (\(own.issuer)); it needs the cluster's own CA of tls.ca, and any intermediate "
          + "certificates after it. A certificate from a public CA belongs in external.cert: in tls.ca, that CA would admit "
          + "all its clients")
    } catch {
      obstacles.append(
        error.isWrongHost
          ? "tls.cert is not valid for \(host), but for [\(hosts.joined(separator: ", "))]; "
            + "add that alternative name, or change advertise.rpc" : "\(error)")
    }
  }

  private mutating func checkName(
    _ configuration: AgentConfiguration, _ names: PeerNames, _ own: PeerIdentity
  ) {
    let (patterns, subject) = (configuration.peerNames, configuration.subject)
    guard !names.accepts(own) else {
      if hasPeers, names.field != subject {
        doubts.append(
          "servers are recognised by their common names, not by auth.subject (\(subject.rawValue)), "
            + "because the common name in tls.cert fits tls.peerNames")
      }
      if hasPeers, patterns.isEmpty {
        doubts.append(
          "tls.peerNames is not set, so the certificates of all servers must have the name \(names.patterns[0])"
        )
      }
      return
    }
    let found = PeerIdentity.SubjectSource.allCases.flatMap { field in
      own.names(from: field).map { "\(field.rawValue) \($0)" }
    }
    let problem =
      "tls.cert has no name in the field \(subject.rawValue) that is in tls.peerNames; "
      + "set auth.subject and tls.peerNames to one of: \(found.joined(separator: "; "))"
    // Each server may list only the common names of the others.
    if own.commonName != nil, !patterns.contains(where: { $0.hasSuffix("*") }) {
      doubts.append(problem)
    } else {
      obstacles.append(problem)
    }
  }
}
