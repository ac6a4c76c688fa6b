package import RPC
import Settings
import TLS

/// Recognises the servers of the cluster by one field of their certificates. The field is the same for all callers: a
/// certificate that lacks it has no name. A certificate that was made for a client is never that of a server.
package struct PeerNames: Sendable {
  let field: PeerIdentity.SubjectSource
  /// A `*` at a pattern's end matches any suffix.
  let patterns: [String]

  /// The field is that of `auth.subject` if this server is a peer by it, and not by its common name. Clusters that name
  /// servers by common names and clients by another field rely on that.
  init(_ configuration: AgentConfiguration, own: PeerIdentity?) {
    let common = PeerNames(.commonName, configuration.peerNames, own)
    let chosen = PeerNames(configuration.subject, configuration.peerNames, own)
    // A single server without a common name accepts no peers until its settings ask for some.
    let wantsPeers = !configuration.peerNames.isEmpty || !configuration.seeds.isEmpty
    self = wantsPeers && !common.accepts(own) && chosen.accepts(own) ? chosen : common
  }

  /// - Parameter own: this server's certificate, whose name is used if there are no patterns.
  init(_ field: PeerIdentity.SubjectSource, _ patterns: [String], _ own: PeerIdentity?) {
    self.field = field
    self.patterns = patterns.isEmpty ? own?.subject(from: field).map { [$0] } ?? [] : patterns
  }

  /// Whether the client of a connection is a server of this cluster.
  @Sendable package func isPeer(_ connection: ServerConnectionInfo) -> Bool {
    accepts(connection.identity)
  }

  /// The names by which a client is a peer or, if it is none, all its names.
  @Sendable package func name(of connection: ServerConnectionInfo) -> String? {
    let all = connection.identity?.names(from: field) ?? []
    let matching = all.filter(matches)
    return all.isEmpty ? nil : (matching.isEmpty ? all : matching).joined(separator: ", ")
  }

  func accepts(_ identity: PeerIdentity?) -> Bool {
    guard let identity, identity.mayBeServer else { return false }
    return identity.names(from: field).contains(where: matches)
  }

  private func matches(_ name: String) -> Bool {
    patterns.contains { pattern in
      pattern.utf8.last == UInt8(ascii: "*")
        ? name.utf8.starts(with: pattern.utf8.dropLast()) : name.utf8.elementsEqual(pattern.utf8)
    }
  }
}
