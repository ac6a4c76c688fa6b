import ClusterProtocol
import CommitLog
import GRPCWire
import LogAPI
import LogGroup
import GroupRunner
import LogState
import RPC
import Raft

/// Calls that change the log. The leader replicates these changes to all servers.
extension LogServiceCore {
  func createLog(_ request: CreateLogRequest, by rights: CallRights) async throws(Status) -> LogInfo
  {
    guard LogName.isValid(request.name) else { throw .noSuchLog(request.name, field: "name") }
    guard !LogName.isReserved(request.name) else {
      throw .invalid("name", "names that begin with __ are reserved")
    }
    let settings = try (request.config ?? LogConfig()).settings(isNew: true, now: validator.clock())
    guard !LogName.isDefault(request.name) else {
      guard request.ifNotExists else { throw Status(.log(.exists(request.name))) }
      return describe(nil)
    }
    return describe(
      try await change(
        request.name, .create(settings, ifNotExists: request.ifNotExists), by: rights))
  }

  func updateLog(_ request: UpdateLogRequest, by rights: CallRights) async throws(Status) -> LogInfo
  {
    let settings = try (request.config ?? LogConfig()).settings(
      isNew: false, now: validator.clock())
    guard LogName.isDefault(request.name) else {
      return describe(try await change(request.name, .update(settings), by: rights))
    }
    guard settings.expires == 0 else { throw Self.permanent("config.expires_unix_nano", "expire") }
    guard settings.idleMs <= 0 else { throw Self.permanent("config.expire_idle_ms", "expire") }
    let outcome = await runner.request(.changeRetention(settings), by: rights)
    if case .refused(.featureLevel) = outcome {
      throw needsLevel(settings.needsNamedLogs ? .logs : .cursors)
    }
    if let failure = runner.failure(of: outcome) { throw Status(failure) }
    return describe(nil)
  }

  func closeLog(_ request: CloseLogRequest, by rights: CallRights) async throws(Status) -> LogInfo {
    guard !LogName.isDefault(request.name) else {
      throw Self.permanent("name", "be closed; make it read-only")
    }
    return describe(try await change(request.name, .close, by: rights))
  }

  func deleteLog(_ request: DeleteLogRequest, by rights: CallRights) async throws(Status)
    -> DeleteLogResponse
  {
    guard !LogName.isDefault(request.name) else {
      throw Self.permanent("name", "be deleted; truncate it")
    }
    _ = try await change(request.name, .delete, by: rights)
    return DeleteLogResponse()
  }

  private static func permanent(_ field: String, _ what: String) -> Status {
    .invalid(field, "the log \"default\" cannot \(what)")
  }

  /// Changes a named log. Returns its new state; nil if it is deleted.
  private func change(
    _ name: String, _ action: LogRequest.Action, by rights: CallRights
  ) async throws(Status) -> NamedLog? {
    guard LogName.isValid(name) else { throw .noSuchLog(name, field: "name") }
    let outcome = await runner.request(.changeLog(LogRequest(name, action)), by: rights)
    if case .refused(.featureLevel) = outcome {
      throw runner.logs.hasNamedLogs ? needsStreamLevel : needsLevel(.logs)
    }
    if let failure = runner.failure(of: outcome) { throw Status(failure) }
    return if case .log(let log) = outcome { log } else { nil }
  }

  func truncateLog(_ request: TruncateLogRequest, by rights: CallRights) async throws(Status)
    -> LogInfo
  {
    guard LogName.isDefault(request.name) else {
      return describe(
        try await change(request.name, .truncate(before: request.beforeOffset), by: rights))
    }
    guard request.beforeOffset <= available.upperBound else {
      throw .offsetOutOfRange(offset: request.beforeOffset, available: available)
    }
    let outcome = await runner.truncate(before: request.beforeOffset, by: rights)
    if let failure = runner.failure(of: outcome) { throw Status(failure) }
    // Waits until the segments before the new start are deleted. If the call was cancelled, nobody needs this wait:
    // retention deletes them anyway.
    if !Task.isCancelled, let error = await runner.applyLogStart() {
      throw Status(LogFailure(of: error))
    }
    return describe(nil)
  }

  /// Registers a producer and returns its id. For a known name, also raises the epoch, so that older producers with
  /// this name are refused.
  func initProducer(
    _ request: InitProducerRequest, by rights: CallRights
  ) async -> Result<InitProducerResponse, Status> {
    let bytes = request.name.utf8.count
    guard bytes <= 128 else {
      return .failure(.invalid("name", "\(bytes) bytes, the limit is 128"))
    }
    let outcome = await runner.request(
      .initProducer(subject: rights.subject, name: request.name), by: rights)
    if case .producer(let id, let epoch) = outcome {
      return .success(InitProducerResponse(producerID: id, producerEpoch: epoch))
    }
    guard let failure = runner.failure(of: outcome) else {
      preconditionFailure("InitProducer has the outcome \(outcome)")
    }
    return .failure(Status(failure))
  }
}
