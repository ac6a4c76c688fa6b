import ClusterProtocol
import CommitLog
import LogState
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
    if beginsBelowFloor { nodes[node].isOldVersion = now < upgradeTime }
    if nodes[node].isOldVersion { verdict.count("old versions started") }
    nodes[node].began = now
  }

  /// The feature level of the earlier version.
  var oldLevel: UInt32 { beginsBelowFloor ? FeatureLevel.sortedPacks - 1 : FeatureLevel.floor }

  var beginsBelowFloor: Bool { draws.has(.oldPacks) }

  private var upgradeTime: UInt64 {
    (options.duration - Self.quietEnd) / draws.choice("upgrade time", among: [1, 3])
  }

  mutating func planUpgrade(_ node: Int) {
    guard beginsBelowFloor, nodes[node].isOldVersion else { return }
    queue.add(.nemesisRestart(node: node, incarnation: nodes[node].incarnation), at: upgradeTime)
  }

  /// Whether no node is ever downgraded.
  var startsUpgraded: Bool { !draws.has(.downgrades) }

  /// Whether a node refuses the messages of another, whose version does not support the floor.
  func refuses(_ parcel: Parcel) -> Bool {
    beginsBelowFloor && parcel.isFromOldVersion && !nodes[parcel.to].isOldVersion
  }

  /// Checks that a leader has the floor, and that the level rises further only when all members support it. A node that
  /// was downgraded less than 2 s ago may not have reported its version yet.
  mutating func checkLevel(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    let floor: UInt32 = nodes[node].isOldVersion ? oldLevel : FeatureLevel.floor
    if replica.core.role == .leader, replica.latest.featureLevel < floor {
      oracle.fail("n\(node + 1) leads at feature level \(replica.latest.featureLevel)")
    }
    guard replica.latest.featureLevel > featureLevel else { return }
    featureLevel = replica.latest.featureLevel
    for member in replica.latest.members where featureLevel > FeatureLevel.floor {
      let other = nodes[number(member.id)]
      if other.id == member.id, other.isUp, other.isOldVersion, now > other.began + 2_000_000_000 {
        oracle.fail("n\(node + 1) raises the feature level, but \(member.name) does not support it")
      }
    }
  }
}
