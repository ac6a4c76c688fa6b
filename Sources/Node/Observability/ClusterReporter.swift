import ClusterProtocol
package import CommitLog
import Maintenance
import ReplicaAccess
package import ReplicaRunner
package import Replication
package import Logging
import Raft
import Synchronization

/// Logs events that an operator should know of: about this server, its log and its cluster.
package final class ClusterReporter: Sendable {
  private let own: NodeID
  /// The feature level that the data folder had when the server started.
  private let levelAtStart: UInt32
  private let readiness: Readiness
  private let metrics: ServerMetrics
  private let logger: Logger
  private let before = Mutex(RaftStatus())

  init(
    own: NodeID, levelAtStart: UInt32, _ readiness: Readiness, _ metrics: ServerMetrics,
    _ logger: Logger
  ) {
    self.own = own
    self.levelAtStart = levelAtStart
    self.readiness = readiness
    self.metrics = metrics
    self.logger = logger
  }

  /// - Parameter replica: this server's replica, which has not started yet.
  package convenience init(
    _ replica: Replica<LinuxDisk>, _ readiness: Readiness, _ metrics: ServerMetrics,
    _ logger: Logger
  ) {
    self.init(
      own: replica.id, levelAtStart: replica.engine.featureLevel, readiness, metrics, logger)
  }

  package func report(_ notice: RaftEvent) {
    switch notice {
    case .changed(let status): changed(status)
    case .writesStopped(let reached, let voters):
      logger.error(
        "writes have stopped: the cluster has no leader; start the servers that are down",
        metadata: [
          "reached": "\(reached) of \(voters) servers", "needed": "\(voters / 2 + 1)",
        ])
    case .writesResumed: logger.notice("writes have resumed: the cluster has a leader")
    case .cutOffFromLeader(let leader, let isMember):
      // After a restart this can be normal. `MembershipKeeper` gives advice if it lasts.
      logger.log(
        level: isMember ? .warning : .error,
        isMember
          ? "this server has no contact with the cluster's leader, and refuses reads until it has"
          : "this server was removed from the cluster: stop it, or add it again",
        metadata: ["leader": "\(leader.name) at \(leader.address)"])
    case .linkLost(let node, var reason):
      // Questions such as "; is it spelled right?" are for addresses that a user has typed. A member's has worked.
      if reason.hasSuffix("?"), let end = reason.lastIndex(of: ";") {
        reason = String(reason[..<end])
      }
      logger.warning(
        "the connection to another server is lost: trying to reconnect",
        metadata: ["server": "\(name(node))", "why": "\(reason)"])
    case .refused(let node, let refusal): refused(node, refusal)
    case .damaged(let error):
      metrics.foundDamage()
      logger.critical(
        "the log on this disk is damaged: requesting the entries from the other servers",
        metadata: ["error": "\(error)"])
    case .repaired(let file, .repaired(let entries)):
      logger.notice(
        "the damaged entries were restored from other servers",
        metadata: ["file": "\(file)", "entries": .stringConvertible(entries)])
    case .repaired(let file, .removed(let index)):
      logger.notice(
        "the damaged entries need no repair, because the cluster has removed them from its log: their file is deleted here, too",
        metadata: ["file": "\(file)", "removedThrough": .stringConvertible(index)])
    case .repaired(let file, .doesNotFit(let fault)):
      logger.critical(
        "the log cannot be repaired: the other servers' entries do not fit; if they have a leader, remove this server, move its data folder aside and add it again",
        metadata: [
          "file": "\(file)", "byte": .stringConvertible(fault.position),
          "entry": .stringConvertible(fault.index),
        ])
    case .maintained(let notice): maintained(notice)
    case .cleaning(let text): logger.debug("cleaning", metadata: ["plan": .string(text)])
    case .restorePoint(let index, let bytes):
      logger.info(
        "the bucket has a new restore point",
        metadata: ["lastEntry": .stringConvertible(index), "bytes": .stringConvertible(bytes)])
    case .logDeleted(let name, let records, let hasExpired):
      logger.info(
        hasExpired ? "a log has expired and was deleted" : "a log was deleted",
        metadata: ["log": "\(name)", "records": .stringConvertible(records)])
    case .warning(let text, let fields):
      logger.warning("\(text)", metadata: fields.mapValues { Logger.MetadataValue.string($0) })
    case .cursorLoss(let loss):
      logger.warning(
        "records were deleted that a cursor had not passed",
        metadata: [
          "log": "\(loss.log ?? "default")", "cursor": "\(loss.cursor)",
          "records": .stringConvertible(loss.records),
          "cursors": .stringConvertible(loss.cursors),
        ])
    case .tooManyReads(let limit):
      logger.info(
        "a client has reached a limit", metadata: ["limit": "\(limit) waiting linearizable reads"])
    case .needsSnapshot(let node):
      logger.info(
        "a server needs log entries that were removed: sending it a snapshot",
        metadata: ["server": "\(name(node))"])
    case .snapshotInstalled(let index, let start):
      logger.notice(
        "this server was too far behind: a snapshot has replaced its log",
        metadata: [
          "startsAfterEntry": .stringConvertible(index), "startOffset": .stringConvertible(start),
        ])
    }
  }

  private func maintained(_ notice: MaintenanceNotice) {
    switch notice {
    case .removed(let step):
      logger.info(
        "removed the oldest segment of the log",
        metadata: [
          "cause": "\(step.cause.rawValue)", "records": .stringConvertible(step.removed.count),
          "start": .stringConvertible(step.removed.upperBound),
          "bytes": .stringConvertible(step.bytes),
        ])
    case .packed(let last, let bytes):
      logger.info(
        "packed the oldest segment of the log",
        metadata: ["lastEntry": .stringConvertible(last), "bytes": .stringConvertible(bytes)])
    case .packFaults(let entries?):
      logger.critical(
        "packed records are missing or damaged: requesting them from the other servers",
        metadata: ["entries": "\(entries.lowerBound)-\(entries.upperBound)"])
    case .packingFailed(let error):
      logger.error("packing failed: retrying every second", metadata: ["error": "\(error)"])
    case .packFaults(nil): logger.notice("the packed records were restored from other servers")
    case .retentionFailed(let error):
      logger.error(
        "retention failed: retrying every second", metadata: ["error": "\(error)"])
    case .compactionFailed(let log, let error):
      logger.error(
        "compaction of a log failed: retrying later",
        metadata: ["log": "\(log)", "error": "\(error)"])
    case .bucketFailed(let error):
      logger.warning(
        "cannot evict records or get them from the bucket; retrying",
        metadata: ["error": "\(error)"])
    }
  }

  private func refused(_ node: NodeID, _ refusal: MessageRejection) {
    let server: Logger.Metadata = ["server": "\(name(node))"]
    switch refusal {
    case .nonMember:
      logger.warning(
        "ignoring messages from a server that is not a member", metadata: server)
    case .termTooFarAhead:
      logger.error(
        "ignoring messages from a server whose term is impossibly high", metadata: server)
    case .secondLeader:
      logger.critical(
        "ignoring a second leader of this server's term: was a data folder copied?",
        metadata: server)
    }
  }

  private func name(_ node: NodeID) -> String {
    before.withLock { $0.members }.first { $0.id == node }?.name ?? "\(node)"
  }

  private func changed(_ status: RaftStatus) {
    let before = before.withLock { before in
      let old = before
      before = status
      return old
    }
    readiness.update()
    reportAlarms(before.alarms, status.alarms)
    if before.members != status.members {
      let members = status.members.map { "\($0.name)\($0.isLearner ? " (learner)" : "")" }
      var metadata: Logger.Metadata = ["servers": "\(members.joined(separator: ", "))"]
      let kafka = status.members.map(\.kafkaAddress).filter { !$0.isEmpty }
      if !kafka.isEmpty { metadata["kafka"] = "\(kafka.joined(separator: ", "))" }
      logger.info("the cluster's members", metadata: metadata)
      if !before.members.isEmpty, !status.isCutOffFromLeader,
        !status.members.contains(where: { $0.id == own })
      {
        logger.warning(
          "this server is not a member: run `distlog-client cluster add`; if a member has its name, run `cluster remove` first"
        )
      }
    }
    if status.featureLevel > max(before.featureLevel, levelAtStart) {
      logger.notice(
        "the feature level has changed: older versions can no longer open this data folder",
        metadata: ["featureLevel": .stringConvertible(status.featureLevel)])
    }
    guard before.leader != status.leader || before.term != status.term else { return }
    if status.leader != nil { metrics.leaderChanged() }
    let term: Logger.Metadata = ["term": .stringConvertible(status.term)]
    switch status.leader {
    case nil: logger.info("no leader is known", metadata: term)
    case own: logger.info("this server leads", metadata: term)
    case .some(let leader):
      logger.info(
        "another server leads",
        metadata: ["term": .stringConvertible(status.term), "leader": "\(name(leader))"])
    }
  }

  private func reportAlarms(_ before: [ServerAlarm], _ now: [ServerAlarm]) {
    for alarm in now where !before.contains(where: { $0.isSame(as: alarm) }) {
      logger.error("\(alarm.message)", metadata: ["alarm": "\(alarm.kind)"])
    }
    for alarm in before where !now.contains(where: { $0.replaces(alarm) }) {
      logger.notice(
        "alarm cleared", metadata: ["alarm": "\(alarm.kind)"])
    }
  }
}
