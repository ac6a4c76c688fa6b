import ClusterProtocol
import CommitLog
import Raft

/// Finds the `RetentionDefaults` that apply to the cluster: for each setting, the longest of all members (rule 62).
///
/// 1. Each server reports its own in its heartbeat responses. One of version 1.5 reports only a digest. If that differs from
///    this server's, its settings count as the standard ones, which delete no record.
/// 2. From `FeatureLevel.version2` on, the leader stores the reports in the list of members. So followers know them, and so
///    does a later leader while the member is down. Standard settings are stored as none.
/// 3. A member that has neither reported nor stored any counts as standard, unless the list has none at all and the known
///    members agree. That is so in a new cluster, and below that level. The leader then deletes nothing until it has stored
///    the list, or, below the level, until the member has had `reportTime` to answer.
struct SharedRetention {
  /// In nanoseconds.
  private static let reportTime: UInt64 = 5_000_000_000

  /// On the leader, as of the last `compare`: the names of the members with other settings.
  private(set) var others: [String] = []
  private let id: NodeID
  private let own: RetentionDefaults
  private let digest: UInt32
  private let standard: RetentionDefaults
  /// Received since `roleBegan`. Only a leader gets any.
  private var reports: [NodeID: RetentionDefaults] = [:]
  private var roleBegan: Instant = .zero

  init(of id: NodeID, _ settings: ReplicaSettings) {
    (self.id, own, digest) = (id, settings.retention, settings.retentionDigest)
    standard = settings.standardRetention
  }

  mutating func roleChanged(at now: Instant) { (others, reports, roleBegan) = ([], [:], now) }

  /// - Parameter level: the highest feature level that the sender supports.
  mutating func heard(_ report: SpaceReport?, level: UInt32, from node: NodeID) {
    let isOld: Bool = level < FeatureLevel.version2
    reports[node] =
      report?.retention.first ?? (isOld && report?.defaults ?? digest == digest ? own : standard)
  }

  func inForce(among members: [Member]) -> RetentionDefaults {
    let known: [RetentionDefaults?] = settings(of: members)
    let agree: Bool = known.allSatisfy { $0 == nil || $0 == own }
    return agree ? own : known.reduce(own) { $0.longest($1 ?? standard) }
  }

  /// Whether the leader must not delete yet, because a member that it has not heard from may keep more.
  func awaitsReport(among members: [Member], level: UInt32, at now: Instant) -> Bool {
    guard level >= FeatureLevel.version2 || now.since(roleBegan) < Self.reportTime,
      settings(of: members).contains(nil)
    else { return false }
    let present: RetentionDefaults = inForce(among: members)
    return present.longest(standard) != present
  }

  mutating func compare(_ members: [Member]) {
    others = zip(members, settings(of: members)).filter { $1 ?? own != own }.map(\.0.name)
  }

  /// The `new` members with what is known of the settings of the `old` ones. If those agree, an added member is taken to agree
  /// too, until it reports.
  func storing(in new: [Member], after old: [Member]) -> [Member] {
    let known: [RetentionDefaults] = settings(of: old).map { $0 ?? standard }
    let ofAdded: RetentionDefaults = known.allSatisfy { $0 == own } ? own : standard
    return new.map { (listed: Member) -> Member in
      var member: Member = listed
      let value: RetentionDefaults =
        old.firstIndex { $0.id == listed.id }.map { known[$0] } ?? ofAdded
      member.retention = value == standard ? nil : value
      return member
    }
  }

  /// Nil for a member whose settings are unknown.
  private func settings(of members: [Member]) -> [RetentionDefaults?] {
    let unstored: RetentionDefaults? = members.contains { $0.retention != nil } ? standard : nil
    return members.map { $0.id == id ? own : reports[$0.id] ?? $0.retention ?? unstored }
  }
}
