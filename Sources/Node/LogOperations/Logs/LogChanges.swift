import ClusterProtocol
import CommitLog
import Maintenance
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Protobuf
import Raft

extension MethodRouter {
  mutating func addLogs() {
    add(.createLog, MethodCall.createLog)
    add(.updateLog, MethodCall.updateLog)
    add(.closeLog, MethodCall.closeLog)
    add(.deleteLog, MethodCall.deleteLog)
    add(.truncateLog, MethodCall.truncateLog)
  }
}

extension UpdateLogRequest: DetailedRequest {
  /// A log that expires is deleted. Partitions are created, and cannot expire.
  var impliedMethod: LogMethod? {
    if config?.partitions ?? 0 > 0 { return .createLog }
    guard let config, (1..<UInt64.max).contains(config.expiresUnixNano) || config.expireIdleMs > 0,
      !LogName.isPermanent(name), LogName.isLog(name)
    else { return nil }
    return .deleteLog
  }
}

extension MethodCall {
  fileprivate func createLog(_ request: CreateLogRequest) async throws(OperationError) -> LogInfo {
    let name: String = request.name
    guard TopicPartition(name) != nil else { throw .noSuchLog(name, field: "name") }
    guard !LogName.isReserved(name) else {
      throw .invalid("name", "the name \"\(name)\" is reserved")
    }
    var settings = try (request.config ?? LogConfig()).settings(isNew: true, now: core.clock())
    try request.config?.check(for: name)
    if settings.keepBatches == 0 { settings.keepBatches = 1 }
    return try await core.describe(
      name, after: .create(settings, ifNotExists: request.ifNotExists), by: rights)
  }

  fileprivate func updateLog(_ request: UpdateLogRequest) async throws(OperationError) -> LogInfo {
    let name: String = request.name
    var settings = try (request.config ?? LogConfig()).settings(isNew: false, now: core.clock())
    if let config = request.config,
      max(config.retentionBytes, config.retentionMs, config.retentionRecords) > 0
    {
      try LogName.requireForDeletion(name, field: "name")
    }
    if LogName.isPermanent(name), settings.expires != 0 || settings.idleMs > 0 {
      let field = settings.expires != 0 ? "config.expires_unix_nano" : "config.expire_idle_ms"
      throw .permanentLog(field: field, cannot: "expire")
    }
    if settings.partitions > 0, LogName.isPermanent(name) {
      throw OperationError(.log(.partitions(LogName.default, .plainLog)))
    }
    try request.config?.check(for: name)
    settings.wasSet = core.recordsUpdates
    if settings.index != 0 { try await keepInheritedLimits(of: name, in: &settings) }
    return try await core.describe(name, after: .update(settings), by: rights)
  }

  /// An indexed log inherits no limits. So a change that turns the index on or off makes those in force the log's own: otherwise
  /// the log would begin to fill the disk, or to lose its histories.
  private func keepInheritedLimits(of name: String, in change: inout LogSettings)
    async throws(OperationError)
  {
    try requireLeader()
    try await core.runner.catchUp()
    guard let old = core.runner.logs.named[name]?.settings, case var settings = old,
      (try? settings.merge(change)) != nil
    else { return }
    let after: Retention = core.runner.retention(settings).limits
    settings.index = old.index
    let kept: Retention = core.runner.retention(settings).limits
    if kept.bytes != after.bytes {
      change.retentionBytes = kept.bytes == 0 ? -1 : Int64(clamping: kept.bytes)
    }
    if kept.age != after.age {
      change.retentionMs = kept.age == 0 ? -1 : Int64(kept.age / 1_000_000)
    }
  }

  fileprivate func closeLog(_ request: CloseLogRequest) async throws(OperationError) -> LogInfo {
    let name: String = request.name
    guard !LogName.isPermanent(name) else {
      throw .permanentLog(field: "name", cannot: "be closed; make it read-only")
    }
    return try await core.describe(name, after: .close, by: rights)
  }

  fileprivate func deleteLog(_ request: DeleteLogRequest) async throws(OperationError)
    -> DeleteLogResponse
  {
    let name: String = request.name
    guard !LogName.isPermanent(name) else {
      throw .permanentLog(field: "name", cannot: "be deleted; truncate it")
    }
    _ = try await core.change(name, .delete, by: rights)
    return DeleteLogResponse()
  }

  fileprivate func truncateLog(_ request: TruncateLogRequest) async throws(OperationError)
    -> LogInfo
  {
    let name: String = request.name
    try LogName.requireForDeletion(name, field: "name")
    try await core.requirePartition(named: name)
    return try await core.describe(name, after: .truncate(before: request.beforeOffset), by: rights)
  }
}

extension LogConfig {
  /// Throws unless this log can have the plain settings of a request.
  fileprivate func check(for name: String) throws(OperationError) {
    guard LogName.isPermanent(LogName.meant(by: name)) else { return }
    guard index != .on else { throw .permanentLog(field: "config.index", cannot: "have an index") }
    guard !setsCompaction else { throw OperationError(.log(.defaultNotCompacted)) }
    guard keepBatches != .on else {
      throw .permanentLog(field: "config.keep_batches", cannot: "keep batches")
    }
  }
}

extension LogServiceCore {
  /// Whether an update may set `wasSet` in the settings of a log or group. From then on, a creation "if it does not exist"
  /// accepts other values: otherwise an operator's change would keep every instance of an application from starting.
  package var recordsUpdates: Bool { runner.logs.featureLevel >= FeatureLevel.version21 }

  fileprivate func describe(
    _ name: String, after action: LogRequest.Action, by rights: CallRights
  ) async throws(OperationError) -> LogInfo {
    let handle: LogHandle
    if case .log(let changed) = try await change(name, action, by: rights) {
      handle = LogHandle(changed, in: runner)
    } else {
      handle = try log(named: name)
    }
    return await bucketThreads.runIfNeeded(for: rights.subject) { self.describe(handle, $0) }
  }

  /// Adds where the records that a truncation deletes end. If that takes the bucket, retention adds it later.
  private func locating(_ request: LogRequest) -> LogRequest {
    var request: LogRequest = request
    let logs: CommittedLogs = runner.logs
    guard let first = logs.named[request.name] else { return request }
    if case .truncate(let offset) = request.action, !logs.groups.isEmpty {
      let reader: LogReader<LinuxDisk> = LogReader(log: runner.log, reach: .disk)
      request.deletedEnd = (first.id, (try? reader.deletedEnd(before: offset, of: first)) ?? 0)
    }
    return request
  }

  fileprivate func change(
    _ name: String, _ action: LogRequest.Action, by rights: CallRights
  ) async throws(OperationError) -> CommandOutcome {
    if case .truncate = action {} else { try LogName.refuseFirstPartition(name) }
    let name = LogName.meant(by: name)
    guard LogName.isLog(name) else { throw .noSuchLog(name, field: "name") }
    let request: LogRequest = locating(LogRequest(name, action, by: rights.subject))
    let outcome = await runner.change(request, by: rights)
    if let failure = runner.failure(of: outcome) { throw OperationError(failure) }
    return outcome
  }
}
