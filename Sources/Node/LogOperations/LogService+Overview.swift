import GroupAccess
package import LogAPI
package import NIOCore
import Synchronization

/// Overviews of the cluster and its logs. Unless noted, the caller checks the access rules.
extension LogService {
  package var limits: ServiceLimits { core.limits }

  package func cluster() async -> Result<(StatusResponse, GetServersResponse), OperationError> {
    await core.clusterStatus(GetStatusRequest()).map { ($0, core.servers(includeLearners: true)) }
  }

  /// A page of the logs that `permits` accepts, as this server knows them, each with its first cursors.
  package func logs(
    _ request: ListLogsRequest, cursors limit: Int, for subject: String,
    on eventLoop: any EventLoop, permits: @escaping @Sendable (_ log: String) -> Bool
  ) async -> Result<(logs: ListLogsResponse, cursors: [[CursorInfo]]), OperationError> {
    let isCancelled = CancelFlag()
    let listed: Result<ListLogsResponse, OperationError> = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        _ = core.coldReads.run(for: subject, on: eventLoop) { [core] _ in
          isCancelled.value.load(ordering: .relaxed)
            ? .failure(.deadlineExceeded)
            : Result { () throws(OperationError) in try core.listLogs(request, permits: permits) }
        } then: {
          continuation.resume(returning: $0)
        }
      }
    } onCancel: {
      isCancelled.value.store(true, ordering: .relaxed)
    }
    guard !Task.isCancelled else { return .failure(.deadlineExceeded) }
    guard case .success(let page) = listed else { return listed.map { ($0, []) } }
    // A log that was deleted meanwhile gets an id without cursors.
    let logs = page.logs.map { try? core.log(named: $0.name) }
    let states = await core.runner.cursors(of: logs.map { $0?.id ?? .max }, limit: limit)
    let cursors = zip(logs, states).map { log, states in
      log.map { log in states.map { CursorInfo($0, of: log.name, offsets: log.offsets) } } ?? []
    }
    return .success((page, cursors))
  }
}

/// Tells a queued read that its client has left.
private final class CancelFlag: Sendable {
  let value = Atomic(false)
}
