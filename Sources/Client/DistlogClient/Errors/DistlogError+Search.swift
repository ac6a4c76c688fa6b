internal import GRPCWire

/// The errors of a search for a server.
extension DistlogError {
  /// Combines the errors of the servers that failed: the most specific one, with the messages of all. Nil if there are
  /// none.
  static func combining(_ failures: [DistlogError]) -> DistlogError? {
    let mostSpecific =
      failures.first { !$0.meansSilence }
      ?? failures.first { $0.origin != .unreachable }
      // Prefer the error of a server that is down to that of an unknown host name, which may be an outdated address.
      ?? failures.first { $0.reason != .unknownHost } ?? failures.first
    guard var combined = mostSpecific else { return nil }
    var messages: [String] = []
    for failure in failures where !messages.contains(failure.message) {
      messages.append(failure.message)
    }
    guard messages.count > 1 else { return combined }
    let problem = combined.meansSilence ? "no server answered" : "no server can be used"
    combined.message = "\(problem): " + messages.joined(separator: "; ")
    return combined
  }

  /// Whether the error says only that a server did not answer.
  var meansSilence: Bool { origin == .unreachable || code == "DEADLINE_EXCEEDED" }

  /// Whether the error says why a server that answers cannot be used. It explains more than a later timeout.
  var isRefusal: Bool {
    switch origin {
    case .secureConnection, .protocolViolation: true
    case .server:
      code == "UNAUTHENTICATED"
        || [.clusterMismatch, .notLeader, .notMember, .noLeader].contains(ErrorReason(reason))
    case .unreachable, .configuration, .client: false
    }
  }

  static var noLeader: DistlogError {
    DistlogError(Status(reason: .noLeader, "no leader answers"))
  }

  static func silent(_ servers: [ServerAddress], for timeout: Duration) -> DistlogError {
    DistlogError(
      .unreachable, reason: .unreachable,
      "\(servers.map { "\($0)" }.joined(separator: ", ")) did not answer within \(timeout)")
  }

  static func otherCluster(
    _ address: ServerAddress, _ found: String, expected: String
  ) -> DistlogError {
    DistlogError(
      .server, reason: .clusterMismatch, as: .unavailable,
      "\(address) belongs to cluster \(found), but this client uses cluster \(expected)",
      metadata: ["found": found, "expected": expected],
      hint: "list servers of one cluster only; if the cluster was replaced, restart the client")
  }

  static func notMember(_ address: ServerAddress) -> DistlogError {
    DistlogError(
      .server, reason: .notMember,
      "\(address) is not a member of a cluster, and knows no other server",
      hint: "use another server, or add this one with `distlog-client cluster add`")
  }
}
