import ClusterProtocol
import CommitLog
import Raft

/// Finds the `RetentionDefaults` that apply to the cluster: for each setting, the longest of all members (rule 62).
///
/// 1. Each server reports its own in its heartbeat responses.
/// 2. The leader stores the reports in the list of members. So followers know them, and so does a later leader while the
///    member is down. Standard settings are stored as none.
/// 3. A member that has neither reported nor stored any counts as standard, unless the list has none at all and the known
///    members agree. That is so in a new cluster, and in one that a version before 2.0 has left. The leader then deletes
///    nothing until it has stored the list.
struct SharedRetention {
  /// On the leader, as of the last `compare`: the names of the members with other settings.
  private(set) var others: [String] = []
  private let id: NodeID
  private let own: RetentionDefaults
  private let standard: RetentionDefaults
  /// Received since this server's role changed. Only a leader gets any.
  private var reports: [NodeID: RetentionDefaults] = [:]

  init(of id: NodeID, _ settings: ReplicaSettings) {
    self.id = id
    own = settings.retention
    standard = settings.standardRetention
  }

  mutating func roleChanged() { (others, reports) = ([], [:]) }

  mutating func heard(_ report: SpaceReport?, from node: NodeID) {
    reports[node] = report?.retention.first ?? standard
  }

  func inForce(among members: [Member]) -> RetentionDefaults {
    let known: [RetentionDefaults?] = settings(of: members)
    let agree: Bool = known.allSatisfy { $0 == nil || $0 == own }
    return agree ? own : known.reduce(own) { $0.longest($1 ?? standard) }
  }

  /// Whether the leader must not delete yet, because a member that it has not heard from may keep more.
  func awaitsReport(among members: [Member]) -> Bool {
    guard settings(of: members).contains(nil) else { return false }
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
