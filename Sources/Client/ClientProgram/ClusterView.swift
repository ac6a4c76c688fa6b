package import DistlogClient
package import JSON
import LogAPI

/// The state of the cluster as reported by one server, for `cluster status` and `cluster health`.
package struct ClusterView {
  package let status: ClusterStatus
  package let servers: ServerList

  package init(_ client: DistlogClient) async throws(DistlogError) {
    self.init(status: try await client.clusterStatus(), servers: try await client.servers())
  }

  package init(status: ClusterStatus, servers: ServerList) {
    self.status = status
    self.servers = servers
  }

  private func isUp(_ id: String) -> Bool { status.replicas.contains { $0.id == id } }

  private func hasAlarm(_ server: String, _ kind: AlarmKind) -> Bool {
    status.alarms.contains { $0.server == server && $0.kind == kind }
  }

  /// Whether the server at this member's address was given a new data folder. The cluster then takes it for another
  /// server, which is not a member.
  private func isReplaced(_ server: ServerList.Server) -> Bool {
    hasAlarm(server.id, .newDataFolder)
  }

  /// Whether the server at this member's address belongs to another cluster, so that it stores nothing for this one.
  private func isElsewhere(_ server: ServerList.Server) -> Bool {
    hasAlarm(server.id, .otherCluster)
  }

  private func role(_ server: ServerList.Server) -> String {
    server.id == status.leaderID ? "leader" : server.isLearner ? "learner" : "voter"
  }

  /// Why the cluster accepts no writes, as far as the reporting server knows; nil if it accepts them.
  package var stallReason: String? {
    guard status.state != "none" else { return nil }
    let voters = servers.servers.filter { !$0.isLearner }
    let up = voters.count { isUp($0.id) }
    let needed = voters.count / 2 + 1
    let count = "\(up) of \(voters.count) servers up, \(needed) needed"
    let elsewhere = voters.filter(isElsewhere).map(\.id)
    guard up >= needed else {
      return elsewhere.isEmpty
        ? "Writes stopped: \(count)"
        : "Writes stopped in this cluster: \(elsewhere.joined(separator: " and ")) belong\(elsewhere.count == 1 ? "s" : "") to another one"
    }
    let obstacles = voters.compactMap { obstacle(at: $0.id) }
    // An unreachable leader does not count as stuck: the voters may already have elected another one.
    let leader = status.replicas.first { $0.id == status.leaderID }
    let isLeaderStuck = leader.flatMap { obstacle(at: $0.id) } != nil
    if isCommitStalled || isLeaderStuck || voters.count - obstacles.count < needed {
      let why =
        obstacles.isEmpty ? "too few servers can store records" : obstacles.joined(separator: ", ")
      return "Writes stopped: \(why)"
    }
    return status.leaderID.isEmpty ? "Writes stopped: no leader elected yet (\(count))" : nil
  }

  private var isCommitStalled: Bool { hasAlarm(status.leaderID, .commitStalled) }

  /// The known reason why a voter cannot store records; nil if none is known.
  private func obstacle(at id: String) -> String? {
    guard isUp(id) else { return "\(id) is down" }
    let isLeader = id == status.leaderID
    let name = isLeader ? "\(id), the leader," : id
    if hasAlarm(id, .storageFailed) { return "\(name) cannot write to its disk" }
    if hasAlarm(id, .oldVersion) { return "\(name) runs an older version than the leader" }
    if hasAlarm(id, .slowDisk) { return "the disk of \(name) does not answer" }
    if hasAlarm(id, .diskFull) { return "the disk of \(name) is full" }
    return silence(of: id).map { "\(id) has not answered the leader for \($0) s" }
  }

  /// Seconds since the server's last response to the leader; nil if below 5 or if the leader did not report it.
  private func silence(of id: String) -> UInt64? {
    let seconds = (status.progress.first { $0.id == id }?.silentMilliseconds ?? 0) / 1000
    return seconds >= 5 ? seconds : nil
  }

  /// The problems that `cluster health` reports, such as a server more than `lag` records behind the leader.
  /// They leave out what only the backup lacks.
  package func problems(lag: UInt64, serversOnly: Bool = false) -> [String] {
    var problems: [String] = []
    if let stallReason { problems.append(stallReason) }
    for server in servers.servers {
      guard let replica = status.replicas.first(where: { $0.id == server.id }) else {
        // If the server has a new data folder or is in another cluster, its alarm, added below, says more.
        if !isReplaced(server), !isElsewhere(server) {
          problems.append(
            "\(server.id) at \(server.address) does not answer \(status.serverID): start it; if it runs, see its log"
          )
        }
        continue
      }
      if let silence = silence(of: server.id) {
        problems.append(
          "\(server.id) is up, but has not answered the leader for \(silence) s: see the log of \(server.id)"
        )
      }
      if undecided.contains(server.id) {
        problems.append("\(server.id) is catching up, and may lack old records")
      }
      if replica.lagRecords > lag {
        problems.append(
          "\(server.id) is \(DecimalText.grouped(replica.lagRecords)) records behind the leader")
      }
    }
    for alarm in status.alarms {
      let severity = AlarmKind.severity(of: alarm.kind)
      guard severity == .problem || severity == .application && !serversOnly else { continue }
      problems.append("\(alarm.server): \(alarm.kind): \(alarm.message)")
    }
    // Most conditions have an alarm, which says more.
    for replica in status.replicas where problems.isEmpty && !replica.unfit.isEmpty {
      problems.append("\(replica.id) \(replica.unfit)")
    }
    if status.state == "none" { problems.append("\(status.serverID) is not a member") }
    return problems
  }

  package func alarms(of severity: AlarmKind.Severity) -> [String] {
    status.alarms.filter { AlarmKind.severity(of: $0.kind) == severity }
      .map { "\($0.server): \($0.kind): \($0.message)" }
  }

  /// A warning if the cluster seems to have enough servers to lose one, but too few of them vote.
  package var tooFewVoters: String? {
    let learners = servers.servers.filter(\.isLearner).map(\.id)
    guard servers.servers.count >= 3, servers.servers.count - learners.count < 3 else { return nil }
    return
      "writes stop if a voter is stopped, because these servers do not vote yet: \(learners.joined(separator: ", "))"
  }

  package var table: String {
    var table = Table([
      ("ID", .left), ("ADDRESS", .left), ("ROLE", .left), ("START", .right), ("END", .right),
      ("LAG", .right), ("LAG MS", .right), ("DISK FREE", .right), ("LOGS", .right),
      ("RECORDS", .right), ("STATE", .left),
    ])
    for server in servers.servers {
      let replica = status.replicas.first { $0.id == server.id }
      let progress = status.progress.first { $0.id == server.id }
      let state =
        isReplaced(server)
        ? "new data folder"
        : isElsewhere(server)
          ? "other cluster"
          : replica == nil ? "does not answer" : progress.map { "\($0.state)" } ?? "up"
      table.add([
        server.id, server.address, role(server),
        replica.map { String($0.offsets.lowerBound) } ?? "-",
        replica.map { String($0.offsets.upperBound) } ?? "-",
        replica.map { DecimalText.grouped($0.lagRecords) } ?? "-",
        replica.map { DecimalText.grouped($0.lagMilliseconds) } ?? "-",
        replica.map { ByteCountText.format($0.diskFreeBytes) } ?? "-",
        replica.map { DecimalText.grouped($0.logs) } ?? "-",
        replica.map { DecimalText.grouped($0.records) } ?? "-", state,
      ])
    }
    let leader = status.leaderID.isEmpty ? "none" : status.leaderID
    let first =
      status.state == "none"
      ? "\(status.serverID) is not a member of the cluster: ask another server" : stallReason
    return (first.map { $0 + "\n" } ?? "") + """
      cluster \(status.clusterID), term \(status.term), leader \(leader)
      seen by \(status.serverID) (\(status.state), version \(status.version)): \
      last index \(status.lastIndex), committed \(status.commitIndex), applied \(status.appliedIndex)
      \(upgrade)

      """ + table.text
      + status.alarms.map { "\($0.server): \($0.kind): \($0.message)\n" }.joined()
  }

  /// Whether any server supports a higher feature level than the cluster uses now.
  package var canUpgrade: Bool {
    status.replicas.contains { $0.featureLevel > status.featureLevel }
  }

  /// The servers that keep the cluster from a higher feature level, because they are down or run an old version.
  package var notUpgraded: [String] {
    guard canUpgrade else { return [] }
    return servers.servers.map(\.id).filter { id in
      !status.replicas.contains { $0.id == id && $0.featureLevel > status.featureLevel }
    }
  }

  /// Text for users: the cluster's feature level, and when it will rise or which servers prevent that.
  package var upgrade: String {
    let level = "feature level \(status.featureLevel)"
    guard canUpgrade else { return level }
    let (old, down) = (notUpgraded.filter { isUp($0) }, notUpgraded.filter { !isUp($0) })
    guard !down.isEmpty || !old.isEmpty else {
      return level
        + ", rises when all servers have been up for 10 minutes, or now with `cluster upgrade`"
    }
    let reasons = [(old, "not upgraded"), (down, "down")].filter { !$0.0.isEmpty }
    return level + ", which cannot rise: "
      + reasons.map { "\($0.0.joined(separator: ", ")) \($0.1)" }.joined(separator: "; ")
  }

  package var json: JSONObject {
    var object = JSONObject()
    object.set("writesStopped", stallReason != nil)
    object.set("message", stallReason)
    object.set("serverId", status.serverID)
    object.set("clusterId", status.clusterID)
    object.set("version", status.version)
    object.set("featureLevel", status.featureLevel)
    object.set("state", status.state)
    object.set("leaderId", status.leaderID)
    object.set("term", status.term)
    object.set("lastIndex", status.lastIndex)
    object.set("commitIndex", status.commitIndex)
    object.set("appliedIndex", status.appliedIndex)
    object.set("diskFreeBytes", status.diskFreeBytes)
    object.set("diskUsedBytes", status.diskUsedBytes)
    object.set("cleaning", status.cleaning)
    var limits = JSONObject()
    for (key, value) in status.limits.sorted(by: { $0.key < $1.key }) { limits.set(key, value) }
    object.set("limits", limits)
    object.set("started", time: status.started)
    object.set("servers", servers.servers.map { json(of: $0) })
    let alarms: [JSONObject] = status.alarms.map { alarm in
      var entry: JSONObject = [
        "serverId": alarm.server, "kind": alarm.kind, "message": alarm.message,
      ]
      entry.set("since", time: alarm.since)
      return entry
    }
    object.set("alarms", alarms)
    return object
  }

  private func json(of server: ServerList.Server) -> JSONObject {
    var entry = JSONObject()
    entry.set("id", server.id)
    entry.set("rpcAddr", server.address)
    entry.set("role", role(server))
    let replica = status.replicas.first { $0.id == server.id }
    entry.set("answers", replica != nil)
    if let replica {
      entry.set("startOffset", replica.offsets.lowerBound)
      entry.set("endOffset", replica.offsets.upperBound)
      entry.set("lagRecords", replica.lagRecords)
      entry.set("lagMs", replica.lagMilliseconds)
      entry.set("diskFreeBytes", replica.diskFreeBytes)
      entry.set("diskUsedBytes", replica.diskUsedBytes)
      entry.set("featureLevel", replica.featureLevel)
      entry.set("logs", replica.logs)
      entry.set("records", replica.records)
    }
    if let progress = status.progress.first(where: { $0.id == server.id }) {
      entry.set("matchIndex", progress.matchIndex)
      entry.set("lastContactMs", progress.silentMilliseconds)
      entry.set("replication", progress.state)
    }
    return entry
  }
}
