import Coordinators
import LogAPI
import LogState
import Protobuf

/// What a client asks to change, as the server's log names it. Records and the progress of consumers do not count.
package struct AdministrativeChange: Sendable {
  package enum Details: Sendable {
    /// The serialized request of the method at this path. It must have no secret.
    case request([UInt8], path: String)
    case text(String)
  }

  /// The name of a method of log.v1, whichever port was used; or of a Kafka request that has no such method.
  package let action: String
  /// Empty for the cluster as a whole.
  package let object: String
  package let details: Details

  /// - Parameter method: a name or a path.
  package init(_ method: String, of object: String, _ details: Details = .text("")) {
    action = String(method.split(separator: "/").last ?? "")
    (self.object, self.details) = (object, details)
  }

  /// A reset of the offsets of a group of Kafka clients.
  init(resetting group: String, to offsets: [KafkaOffset]) {
    let maxNamed: Int = 64
    var moves: [String] = offsets.prefix(maxNamed).map {
      "\($0.log) to \($0.next.map { "\($0)" } ?? "none")"
    }
    if offsets.count > maxNamed { moves.append("and \(offsets.count - maxNamed) more") }
    self.init("OffsetCommit", of: group, .text(moves.joined(separator: ", ")))
  }
}

// These switches have no default, so that a new method does not compile until it has its place here.

extension LogMethod {
  func changes(by request: [UInt8]) -> [AdministrativeChange] {
    let object: String?
    switch self {
    case .createLog, .updateLog, .closeLog, .deleteLog, .truncateLog, .deleteCursor:
      object = request.withUnsafeBytes(log)
    case .commitCursor:
      // Consumers only move forward.
      guard (try? CommitCursorRequest(serialized: request))?.allowRewind == true else { return [] }
      object = request.withUnsafeBytes(log)
    case .addServer: object = (try? AddServerRequest(serialized: request))?.id
    case .promoteServer: object = (try? PromoteServerRequest(serialized: request))?.id
    case .removeServer: object = (try? RemoveServerRequest(serialized: request))?.id
    case .transferLeadership: object = (try? TransferLeadershipRequest(serialized: request))?.toID
    case .discardRestorePoint: object = (try? DiscardRestorePointRequest(serialized: request))?.name
    case .finishUpgrade, .takeOverBucket, .saveBucket: object = nil
    case .produce, .produceStream, .produceAll, .initProducer, .consume, .consumeStream, .getLatest,
      .getServers, .watchServers, .describeLog, .listLogs, .findOffset, .getCursor, .listCursors,
      .getStatus, .checksum, .backup, .verifyBucket, .whoAmI, .checkAccess:
      return []
    }
    return [AdministrativeChange(path, of: object ?? "", .request(request, path: path))]
  }
}

extension GroupCommand {
  var changes: [AdministrativeChange] {
    let path: String = Self.method.path
    return switch Self.method {
    case .create, .update, .reset, .skip, .redrive, .delete:
      [AdministrativeChange(path, of: group, .request(serialized(), path: path))]
    case .join, .heartbeat, .read, .commit, .leave, .describe, .list, .readRedriven: []
    }
  }
}

extension QueueMethod {
  package var isAdministrative: Bool {
    switch self {
    case .create, .update, .cancel, .redrive, .change, .setSchedule, .deleteSchedule, .runSchedule:
      true
    case .describe, .list, .work, .getJob, .listJobs, .listErrors, .listSchedules: false
    }
  }

  func changes(of queue: String, by request: [UInt8]) -> [AdministrativeChange] {
    guard isAdministrative else { return [] }
    if self == .change, let change = try? ChangeJobsRequest(serialized: request),
      change.dryRun || change.all && change.scope == ChangeJobsRequest.newScope
    {
      return []
    }
    var shown: [UInt8] = request
    if self == .setSchedule, var set = try? SetScheduleRequest(serialized: request) {
      guard !set.dryRun else { return [] }
      // Those are records.
      set.schedule?.value = []
      set.schedule?.headers = StringMap()
      shown = set.serialized()
    }
    return [AdministrativeChange(path, of: queue, .request(shown, path: path))]
  }
}

extension KafkaGroupRequest.Action {
  func changes(of group: String) -> [AdministrativeChange] {
    switch self {
    case .delete: return [AdministrativeChange(GroupMethod.delete.path, of: group)]
    case .deleteOffsets(let logs):
      return [AdministrativeChange("OffsetDelete", of: group, .text(logs.joined(separator: ", ")))]
    case .configure(let edit):
      let settings: [String] = [("session", edit.sessionMs), ("heartbeat", edit.heartbeatMs)]
        .filter { $0.1 != KafkaGroupSettings.unchanged }
        .map { "\($0.0) \($0.1 == 0 ? "default" : "\($0.1) ms")" }
      return [
        AdministrativeChange(
          GroupMethod.update.path, of: group, .text(settings.joined(separator: ", ")))
      ]
    case .join, .sync, .heartbeat, .consumerHeartbeat, .leave, .commit: return []
    }
  }
}

extension TransactionRequest.Action {
  func changes(of id: String) -> [AdministrativeChange] {
    switch self {
    case .abort: [AdministrativeChange(TransactionMethod.abort.path, of: id)]
    case .initialize, .addLogs, .addGroup, .commitOffsets, .end: []
    }
  }
}

extension StreamRequest {
  package var changes: [AdministrativeChange] {
    var all: [AdministrativeChange] = []
    if let creates {
      var request = CreateLogRequest()
      (request.name, request.config) = (log, creates)
      all += LogMethod.createLog.changes(by: request.serialized())
    }
    if closes { all += LogMethod.closeLog.changes(by: CloseLogRequest(name: log).serialized()) }
    return all
  }
}
