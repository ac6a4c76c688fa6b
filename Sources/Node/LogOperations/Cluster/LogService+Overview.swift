import ClusterProtocol
import ReplicaAccess
package import LogAPI
import LogState
package import NIOCore
import Synchronization

/// Overviews of the cluster and its logs. Unless noted, the caller checks the access rules.
extension LogService {
  package var limits: ServiceLimits { core.limits }

  /// A page of the logs that `permits` accepts, as this server knows them.
  package func logs(
    _ request: ListLogsRequest, for subject: String, on eventLoop: any EventLoop,
    permits: @escaping @Sendable (_ log: String) -> Bool
  ) async throws(OperationError) -> ListLogsResponse {
    try await inTurn(of: subject, on: eventLoop) { [core] (attempt) throws(OperationError) in
      try core.listLogs(request, attempt, permits: permits)
    }
  }

  /// The same in any order. Unless that is by name, it takes time for each log whose name begins with `prefix`.
  /// - Parameter permits: nil if it would accept all logs.
  package func logs(
    _ prefix: String, by order: LogOrder, places: Range<Int>, joinsPartitions: Bool,
    cursorsPerLog: Int, for subject: String,
    on eventLoop: any EventLoop, permits: (@Sendable (_ log: String) -> Bool)?
  ) async throws(OperationError) -> Ranking<LogSummary> {
    guard LogName.isLogPrefix(prefix) || TopicPartition(prefix) != nil else {
      return Ranking(items: [], total: 0)
    }
    guard let tables = await core.runner.kafkaGroups() else { throw .stopping }
    return try await inTurn(of: subject, on: eventLoop) { [core] attempt in
      let list = LogList(
        core: core, prefix: prefix, joinsPartitions: joinsPartitions, permits: permits)
      return Ranking(list, by: order, places: places, attempt) {
        $0.summary(with: tables, limit: cursorsPerLog, in: core, attempt)
      }
    }
  }

  /// The first cursors of each log.
  package func cursors(of listed: [LogInfo], limit: Int) async -> [[CursorInfo]] {
    // A log that was deleted meanwhile gets an id without cursors.
    let logs = listed.map { try? core.log(named: $0.name) }
    let states = await core.runner.cursors(of: logs.map { $0?.id ?? .max }, limit: limit)
    return zip(logs, states).map { log, states in
      log.map { log in states.map { CursorInfo($0, of: log) } } ?? []
    }
  }

  /// Runs long work beside the event loops, where subjects take turns. Drops it if the task is cancelled before.
  package func inTurn<Value: Sendable>(
    of subject: String, on eventLoop: any EventLoop,
    _ work: @escaping @Sendable (ReaderThread.Attempt) throws(OperationError) -> Value
  ) async throws(OperationError) -> Value {
    let isCancelled = CancelFlag()
    let result: Result<Value, OperationError> = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        _ = core.coldReads.run(for: subject, on: eventLoop) {
          attempt -> Result<Value, OperationError> in
          isCancelled.value.load(ordering: .relaxed)
            ? .failure(.deadlineExceeded)
            : Result { () throws(OperationError) in try work(attempt) }
        } then: {
          continuation.resume(returning: $0)
        }
      }
    } onCancel: {
      isCancelled.value.store(true, ordering: .relaxed)
    }
    guard !Task.isCancelled else { throw .deadlineExceeded }
    return try result.get()
  }
}

/// Tells a queued read that its client has left.
private final class CancelFlag: Sendable {
  let value = Atomic(false)
}
