import ClusterProtocol
import Raft

/// Decides when the leader raises the group's feature level (`FeatureLevel`): after all members have supported a higher one
/// for `ReplicaSettings.upgradeDelay`.
struct Upgrade {
  private let id: NodeID
  private let supported: UInt32
  private let delay: UInt64
  /// The highest feature level that each follower supports, from its heartbeat replies.
  private var levels: [NodeID: UInt32] = [:]
  /// Time since which all members have supported a higher level than the group's; nil if not all do.
  private var possibleSince: Instant?

  init(of id: NodeID, _ settings: ReplicaSettings) {
    (self.id, supported, delay) = (id, settings.featureLevel, settings.upgradeDelay)
  }

  mutating func heard(level: UInt32, from node: NodeID) { levels[node] = level }

  /// The server may be downgraded before it reconnects.
  mutating func disconnected(_ node: NodeID) { levels[node] = nil }

  mutating func roleChanged() { (levels, possibleSince) = ([:], nil) }

  /// The highest feature level that all members support; 0 if a member is unreachable or lags behind.
  func commonLevel(of members: [Member], hasCaughtUp: (NodeID) -> Bool) -> UInt32 {
    members.reduce(supported) { common, member in
      guard member.id != id else { return common }
      return hasCaughtUp(member.id) ? min(common, levels[member.id] ?? 0) : 0
    }
  }

  /// Whether the common level has been above the current one for long enough.
  mutating func isDue(from current: UInt32, to common: UInt32, at now: Instant) -> Bool {
    possibleSince = common > current ? possibleSince ?? now : nil
    return possibleSince.map { now.since($0) >= delay } ?? false
  }
}
