import Raft

/// The recent round trips from this server to the others. The shortest counts: longer ones have waited for something else.
struct RoundTrips {
  private static let maxSamples: Int = 1_024

  private let lifetime: UInt64
  private var samples: [(node: NodeID, time: UInt64, taken: Instant)] = []

  init(lifetime: UInt64) { self.lifetime = lifetime }

  mutating func add(_ echo: Echo, from node: NodeID, at now: Instant) {
    guard echo.sent <= now else { return }
    samples.removeAll { [lifetime] in now.since($0.taken) > lifetime }
    if samples.count >= Self.maxSamples { samples.removeFirst() }
    samples.append((node, max(1, now.since(echo.sent)), now))
  }

  func time(to node: NodeID, at now: Instant) -> UInt64? {
    samples.lazy.filter { $0.node == node && now.since($0.taken) <= lifetime }.map(\.time).min()
  }

  /// The round trip in which this server reaches a majority; nil if it is unknown.
  func reach(_ membership: Membership, without: NodeID? = nil, at now: Instant) -> UInt64? {
    let times: [UInt64] =
      [0] + membership.voters.compactMap { $0 == without ? nil : time(to: $0, at: now) }.sorted()
    return times.count < membership.quorum ? nil : times[membership.quorum - 1]
  }
}
