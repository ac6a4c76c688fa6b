import ClusterProtocol
package import Replication
import LogState
import NIOCore

extension ReplicaRunner {
  /// The voters that this leader finds much slower than a majority. Any thread.
  package func slowServers() async -> [(name: String, finding: SlowServer)] {
    (try? await eventLoop.submit { self.namedSlowServers }.get()) ?? []
  }

  var slowServerAlarm: ServerAlarm? {
    guard !replica.slowServers.isEmpty else { return nil }
    let findings: [String] = namedSlowServers.map { (name: String, slow: SlowServer) -> String in
      "the \(slow.cause.rawValue) of \(name) is slow: it needs \(slow.time / 1_000_000) ms, "
        + "and a majority \(slow.usual / 1_000_000 + 1) ms"
    }
    return ServerAlarm(
      .slowServer,
      findings.joined(separator: "; ") + ". Writes wait for it if another server fails")
  }

  private var namedSlowServers: [(name: String, finding: SlowServer)] {
    replica.slowServers.compactMap { slow in
      replica.latest.members.first { $0.id == slow.node }.map { ($0.name, slow) }
    }
  }
}
