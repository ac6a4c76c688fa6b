import ClusterProtocol
import CommitLog
import LogState
import Mutants
import Raft
import Replication
import SimulatedDisk

/// Upgrades and downgrades of single nodes while the cluster runs.
extension Simulation {
  /// Chooses a node's version at its start: the previous one in a quarter of all starts, unless it needs the new one.
  mutating func chooseVersion(_ node: Int) {
    let start = UInt64(node) << 32 | UInt64(nodes[node].incarnation)
    var draw = SeededRandom(seed: options.seed &* 0x9E37_79B9 &+ start)
    nodes[node].isOldVersion = draw.oneIn(4) && !nodes[node].needsNewVersion && !startsUpgraded
    if oldLevel > 0 { nodes[node].isOldVersion = now < upgradeTime }
    nodes[node].began = now
  }

  /// The feature level of the previous version. Until a rolling upgrade, some runs write packs of format 1, and some use a bucket
  /// without notes.
  var oldLevel: UInt32 {
    // A sorted pack is hardly ever larger than its segment.
    if options.mutant == .packsGrow { return FeatureLevel.sortedPacks - 1 }
    if verdict.profile == .bucket, options.seed % 10 == 5, options.mutant == nil {
      return FeatureLevel.bucketNotes - 1
    }
    guard options.seed % 5 == 3, options.mutant == nil, startsUpgraded,
      options.packs || hasFiniteDisks
    else { return 0 }
    return [.compaction, .trims, .rot, .space, .all].contains(verdict.profile)
      ? FeatureLevel.sortedPacks - 1 : 0
  }

  private var upgradeTime: UInt64 {
    (options.duration - Self.quietEnd) / (options.mutant == .packsGrow ? 1 : 3)
  }

  mutating func planUpgrade(_ node: Int) {
    guard oldLevel > 0, nodes[node].isOldVersion else { return }
    queue.add(
      .nemesisRestart(node: node, incarnation: nodes[node].incarnation),
      at: upgradeTime + upgradeTime * UInt64(node) / 16)
  }

  /// Whether all nodes know named logs from the start, as in most runs that have some.
  var startsUpgraded: Bool {
    hasFiniteDisks || verdict.profile.addsClients || verdict.profile == .slow || retentionsDiffer
      || hasNamedLogs && options.seed / 8 % 8 != 0
  }

  /// Whether the previous version is 0.4, as in half of the runs. Version 0.4 does not know feature levels and refuses
  /// streams from a higher level. In the other runs the previous version stops at an entry of a higher level.
  var refusesLevels: Bool { options.seed / 2 % 2 == 0 && oldLevel == 0 }

  /// Upgrades a node after 0.7 s, as an operator does when the other nodes report it as too old.
  mutating func needsNewVersion(_ node: Int) {
    guard !nodes[node].needsNewVersion else { return }
    nodes[node].needsNewVersion = true
    queue.add(
      .nemesisRestart(node: node, incarnation: nodes[node].incarnation), at: now + 700_000_000)
  }

  /// Checks that the feature level rises only when all members support it. A node that was downgraded less than 2 s ago
  /// may not have reported its version yet.
  mutating func checkLevel(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    guard replica.latest.featureLevel > featureLevel else { return }
    featureLevel = replica.latest.featureLevel
    for member in replica.latest.members where featureLevel > oldLevel {
      let other = nodes[number(member.id)]
      if other.id == member.id, other.isUp, other.isOldVersion, now > other.began + 2_000_000_000 {
        oracle.fail("n\(node + 1) raises the feature level, but \(member.name) does not support it")
      }
    }
  }
}
