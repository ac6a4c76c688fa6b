/// The check `writes` of `doctor`: whether the servers belong to one cluster, and whether it accepts writes.
package enum WritesCheck {
  /// The state of the cluster as reported by one server.
  package struct Answer: Sendable {
    package var address: String
    package var clusterID: String
    /// The server's `node.id`; empty if the access rules hide it.
    package var serverID: String
    /// The members that this server knows; empty if it is not a member itself.
    package var members: [String]
    package var leaderID: String
    /// Why the cluster accepts no writes, as far as this server knows; nil if it accepts them.
    package var stallReason: String?

    package init(
      address: String, clusterID: String, serverID: String, members: [String], leaderID: String,
      stallReason: String?
    ) {
      self.address = address
      self.clusterID = clusterID
      self.serverID = serverID
      self.members = members
      self.leaderID = leaderID
      self.stallReason = stallReason
    }

    var acceptsWrites: Bool { !members.isEmpty && !leaderID.isEmpty && stallReason == nil }
  }

  /// The problems found; empty if all servers are members of one cluster that accepts writes.
  package static func faults(_ answers: [Answer]) -> [ProgramFailure] {
    var faults: [ProgramFailure] = []
    if Set(answers.map(\.clusterID)).count > 1 {
      let each = answers.map { "\($0.address) is in \($0.clusterID)" }
      faults.append(
        ProgramFailure(
          .unhealthy, code: .differentClusters,
          "the servers belong to different clusters: \(each.joined(separator: ", "))",
          hint: "name only servers of one cluster in --servers"))
    }
    for answer in answers where !isMember(answer, among: answers) {
      let name = answer.serverID.isEmpty ? "the server" : answer.serverID
      let added = answer.serverID.isEmpty ? "ID" : answer.serverID
      // After a server got a new data folder, the old member with its name must be removed first.
      let isReplacement = answers.contains {
        $0.address != answer.address && $0.members.contains(answer.serverID)
      }
      let removal = isReplacement ? "`distlog-client cluster remove \(added)`, then " : ""
      faults.append(
        ProgramFailure(
          .unhealthy, code: .notMember,
          "\(name) at \(answer.address) is not a member of the cluster and accepts no writes",
          hint: "to add it, run \(removal)`distlog-client cluster add \(added) \(answer.address)`"))
    }
    if !answers.contains(where: \.acceptsWrites),
      let member = answers.first(where: { isMember($0, among: answers) })
    {
      faults.append(
        ProgramFailure(
          .unhealthy, code: .writesStopped, member.stallReason ?? "there is no leader",
          hint: "`distlog-client cluster status` shows the state of each server"))
    }
    return faults
  }

  /// Whether the server is a member. If it knows no leader, its own list of members does not count: a server that was
  /// removed while it was down still lists itself.
  private static func isMember(_ answer: Answer, among answers: [Answer]) -> Bool {
    guard !answer.members.isEmpty else { return false }
    guard !answer.serverID.isEmpty, answer.leaderID.isEmpty else { return true }
    return answers.allSatisfy {
      $0.clusterID != answer.clusterID || $0.leaderID.isEmpty
        || $0.members.contains(answer.serverID)
    }
  }
}
