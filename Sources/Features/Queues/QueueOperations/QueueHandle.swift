import ClusterProtocol
package import LogOperations
package import QueueCoordinator
package import ReplicaAccess
package import LogAPI
import Replication
package import LogState

/// What the metrics and the alarms need to know of a queue.
package struct QueueSummary: Sendable {
  package let info: QueueInfo
  /// Why some jobs cannot be read; nil if all can.
  package let readFailure: String?
  /// The zone of a schedule, if the leader lacks it.
  package let missingZone: String?
  /// How many times each schedule has skipped, by its name.
  package let skippedTimes: [String: UInt64]
}

/// One queue on the leader, as one caller uses it: submits requests to its coordinator.
package struct QueueHandle: Sendable {
  /// Leaves room for other commands.
  private static let maxCountsAtOnce: Int = 25

  let id: UInt64
  let name: String
  let core: LogServiceCore
  /// Nil for the server itself.
  let rights: CallRights?

  package init(_ log: NamedLog, _ core: LogServiceCore, rights: CallRights?) {
    (id, name, self.core, self.rights) = (log.id, log.name, core, rights)
  }

  /// Looks the name up in this server's committed state.
  init(_ name: String, _ core: LogServiceCore, rights: CallRights?) throws(OperationError) {
    guard let log = core.runner.logs.named[name], log.isQueue else {
      guard core.mayBeNew(name) else { throw .notAQueue(name) }
      throw OperationError(
        reason: .logNotFound,
        "no queue \"\(name)\": check the name with `queue list`, or create it with `queue create`",
        metadata: [("log", name), ("queue", name)])
    }
    self.init(log, core, rights: rights)
  }

  /// The log of its jobs, as it is committed now.
  func log() throws(OperationError) -> NamedLog {
    guard let log = core.runner.log(id: id) else { throw .logDeleted(name) }
    return log
  }

  func info() async throws(OperationError) -> QueueInfo {
    guard case .counts(let counts) = try await submit(.count) else { throw .notReady }
    return QueueInfo(try log(), counts)
  }

  /// By name, and without those that were deleted meanwhile. Several share each wait for a write.
  static func infos(of queues: [QueueHandle]) async throws(OperationError) -> [QueueInfo] {
    var all: [QueueInfo] = []
    for start in stride(from: 0, to: queues.count, by: maxCountsAtOnce) {
      let results = await withTaskGroup(of: Result<QueueInfo, OperationError>.self) { group in
        for queue in queues[start...].prefix(maxCountsAtOnce) {
          group.addTask { await .of(queue.info) }
        }
        return await group.reduce(into: []) { $0.append($1) }
      }
      for result in results {
        do { all.append(try result.get()) } catch {
          guard error.reason == .logNotFound else { throw error }
        }
      }
    }
    return all.sorted { $0.name < $1.name }
  }

  /// Its error does not say that nothing was changed, so the request is not sent to the next leader.
  func infoAfterChange() async throws(OperationError) -> QueueInfo {
    do { return try await info() } catch {
      throw OperationError(
        reason: .outcomeUnknown,
        "the change is stored, but the queue cannot be described: \(error.message)")
    }
  }

  package func submit(_ action: QueueRequest.Action) async throws(OperationError) -> QueueOutcome {
    try result(of: await request(action), of: action)
  }

  func request(_ action: QueueRequest.Action) async -> CommandOutcome {
    await core.runner.request(.queue(QueueRequest(id, action)), by: rights)
  }

  func result(of outcome: CommandOutcome, of action: QueueRequest.Action) throws(OperationError)
    -> QueueOutcome
  {
    if let result = outcome.answer(as: QueueOutcome.self) { return result }
    throw failure(of: outcome, of: action)
  }

  func failure(of outcome: CommandOutcome, of action: QueueRequest.Action) -> OperationError {
    switch outcome.answer(as: JobRefusal.self) {
    case .notFound?: return .logDeleted(name)
    case .tooManyWorkers(let limit)?:
      return OperationError(
        reason: .tooManyMembers, "the queues have \(limit) workers, which is the limit",
        metadata: [("limit", "\(limit)")], retryAfter: .seconds(5))
    case .outputs(let refused)?:
      return OperationError(refused.first?.failure ?? .noLeader, isIdempotent: true)
    case .notReady?:
      return OperationError(
        reason: .notReady,
        "the leader has not read all of the queue \"\(name)\" yet: it is new in its role, or evicted jobs are "
          + "out of reach",
        metadata: [(ErrorReport.unreadQueueKey, name)], retryAfter: .milliseconds(200))
    case .openTransaction?:
      let logs: LogTable = core.runner.logs.named
      return logs[id: id].map { TransactionWait(in: $0, of: logs).error } ?? .logDeleted(name)
    case .schedule(let refusal)?: return OperationError(refusal, of: name)
    case nil:
      // A repeat would fail, take jobs that have died again, or add another job.
      let mayBeRepeated: Bool =
        switch action {
        case .change(let step): step.isDryRun
        case .schedule(.delete), .schedule(.run): false
        default: true
        }
      return OperationError(
        core.runner.failure(of: outcome) ?? .noLeader, isIdempotent: mayBeRepeated)
    }
  }
}

extension QueueInfo {
  init(_ log: NamedLog, _ counts: QueueCounts) {
    self.init()
    (name, config) = (log.name, QueueConfig(log.settings))
    (ready, delayed) = (counts.ready, counts.delayed)
    (running, dead) = (counts.running, counts.dead)
    (oldestReadyMs, workers) = (counts.oldestWait / 1_000_000, UInt32(counts.workers))
    (handled, failures) = (counts.handled, counts.failures)
    (duplicates, bytes) = (counts.duplicates, log.bytes)
    (counting, idWindowShrunk) = (counts.isCounting, counts.hasShrunkWindow)
    createdUnixNano = log.created
  }
}

extension OperationError {
  static func notAQueue(_ name: String) -> Self {
    Self(
      reason: .notAQueue,
      "\"\(name)\" is a log, not a queue: read it with a group, or create a queue with another name",
      metadata: [("log", name)])
  }
}
