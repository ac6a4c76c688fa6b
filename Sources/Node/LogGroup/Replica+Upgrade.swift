import ClusterProtocol
import CommitLog
import LogState
import Raft

/// The leader's progress in raising the group's feature level (`FeatureLevel`).
struct Upgrade {
  /// The highest feature level that each follower supports, from its heartbeat replies.
  var levels: [NodeID: UInt32] = [:]
  /// Time since which all members have supported a higher level than the group's; nil if not all do.
  var possibleSince: Instant?
}

/// Upgrades of the group's feature level. The leader raises the level with an entry when all members have supported a
/// higher one for `Settings.upgradeDelay`, or at once if an operator requests it.
extension Replica {
  /// The highest feature level that all members support; 0 if a member is unreachable or lags behind.
  var commonLevel: UInt32 {
    if core.mutant == .levelWithoutAll { return settings.featureLevel }
    return latest.members.reduce(settings.featureLevel) { common, member in
      guard member.id != id else { return common }
      return hasCaughtUp(member.id, at: now) ? min(common, upgrade.levels[member.id] ?? 0) : 0
    }
  }

  /// Raises the feature level if all members have supported a higher one for long enough.
  func finishUpgrade() {
    guard core.role == .leader, commonLevel > latest.featureLevel else {
      upgrade.possibleSince = nil
      return
    }
    let since = upgrade.possibleSince ?? now
    upgrade.possibleSince = since
    guard now.since(since) >= settings.upgradeDelay, core.canPropose, diskFullError == nil else {
      return
    }
    propose(.level, LevelEntry(commonLevel))
  }
}

extension Message {
  var isHeartbeatResponse: Bool {
    if case .heartbeatResponse = self { true } else { false }
  }
}
