import CommitLog
package import Logging
package import Settings

/// How many connections the gRPC port accepts. The log and the HTTP ports get their open files first.
package struct ConnectionLimits {
  /// Number of file descriptors that connections must leave free, for example for DNS and new segments.
  private static let reserve = 128
  /// Minimum number of connections beyond those of clients, for TLS handshakes and servers of the cluster.
  private static let minSpare = 64
  private static let maxSpare = 256
  /// Minimum number of client connections. The server does not start if it can accept fewer.
  private static let minConnections = 16

  /// Maximum number of connections to the port for probes.
  static let ofProbes: Int = 512

  /// Maximum number of client connections.
  let connections: Int
  /// Maximum number of further connections, for TLS handshakes and servers of the cluster.
  let spare: Int

  /// Maximum number of connections to the HTTP port, and to the Kafka port.
  static func ofHTTP(wanted: Int) -> Int { min(wanted, OpenFiles.raiseLimit() / 4) }

  /// The limits of a server whose other ports have all their connections.
  package init(_ configuration: AgentConfiguration, segments: Int, _ logger: Logger? = nil)
    throws(ConfigurationError)
  {
    let http: Int =
      configuration.listenHTTP == nil ? 0 : Self.ofHTTP(wanted: configuration.httpConnections)
    let kafka: Int = Self.ofHTTP(wanted: configuration.kafka?.connections ?? 0)
    let probes: Int = configuration.listenHealth == nil ? 0 : Self.ofProbes
    try self.init(
      wanted: configuration.connections, segments: segments, others: http + kafka + probes, logger)
  }

  /// Allows as many of the `wanted` connections as are possible with `limit` open files, and logs a warning if these are
  /// not all. Two files are reserved for each segment, although most need only one, so that the log can grow.
  /// - Parameter others: maximum number of connections to the other ports.
  /// - Throws: `ConfigurationError` with the remedy if the limit is too low for any useful number of connections.
  package init(
    wanted: Int, limit: Int = OpenFiles.raiseLimit(), segments: Int, others: Int = 0,
    _ logger: Logger? = nil
  ) throws(ConfigurationError) {
    let reserve = Self.reserve + others
    let left = limit - 2 * segments - reserve
    guard left >= min(wanted, Self.minConnections) else {
      throw ConfigurationError(
        "the limit of open files, \(limit), is too low for \(Self.minConnections) connections "
          + "(segments of the log: \(segments)): raise it to \(2 * segments + reserve + wanted) "
          + "(ulimit -Hn, LimitNOFILE= of systemd)")
    }
    connections = min(wanted, left)
    spare = min(Self.minSpare + left - connections, Self.maxSpare)
    if connections < wanted {
      logger?.warning(
        "fewer connections than configured: the limit of open files is too low",
        metadata: [
          "connections": .stringConvertible(connections),
          "limits.connections": .stringConvertible(wanted),
          "openFiles": .stringConvertible(limit),
          "segments": .stringConvertible(segments),
          "needed": .stringConvertible(wanted + 2 * segments + reserve),
        ])
    }
  }
}
