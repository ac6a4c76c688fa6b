import AccessGate
import ClusterProtocol
import Ports
package import Settings

extension Agent {
  /// Reads certificates, access rules, keys and the data folder as a start would, and reports what will not work.
  /// - Throws: the error of `prepare`, or `ConfigurationError` if the other servers could not connect to this one.
  package static func check(
    _ configuration: AgentConfiguration, warn: (String) -> Void
  ) async throws {
    let prepared = try prepare(configuration)
    let (gate, certificates) = (prepared.gate, prepared.certificates)
    do {
      if let keys = try await KeySetDownload(configuration)?.fetch() {
        try gate.useFetchedKeys(keys, configuration)
      }
    } catch {
      warn("\(error)")
    }
    if let obstacle = try AccessGate.obstacle(toReloading: configuration) { warn(obstacle) }
    let peers = PeerCheck(configuration, certificates, certificates.peerNames)
    let expiries = FileAlarms.ofCertificates(certificates).map(\.message)
    for warning in expiries + peers.doubts { warn(warning) }
    for risk in peers.risks { warn(risk) }
    if case let taken = prepared.addresses.inUse, !taken.isEmpty {
      warn(
        "a program listens on \(taken.joined(separator: ", ")); unless that is this server, it will not start"
      )
    }
    guard !peers.hasPeers || peers.obstacles.isEmpty else {
      throw ConfigurationError(peers.obstacles.joined(separator: "\n"))
    }
    for obstacle in peers.obstacles { warn(obstacle) }
    try StoredLogCheck.run(configuration)
  }
}
