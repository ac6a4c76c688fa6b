import ClusterProtocol
import CommitLog
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Raft

/// What any server does with queues, besides the handlers of `QueueCommands`. Any thread.
package struct QueueOperations: Sendable {
  /// Counts wait for a write, and a slow disk must not hold back the other metrics.
  private static let longestSummary: Duration = .seconds(3)

  let core: LogServiceCore

  /// Only the counts of queues need the leader. So the web console of a cluster without any is not disturbed by an election.
  func hasNoQueues() async -> Bool {
    if core.runner.logs.named.queueCount == 0, core.runner.status.leader != nil {
      _ = await core.runner.linearizableEnd()
    }
    return core.runner.logs.named.queueCount == 0
  }

  /// All queues by name, for the metrics and the alarms. Empty unless this server leads, and can count them in time.
  package func summaries() async -> [QueueSummary] {
    guard core.runner.isLeader, core.runner.logs.named.queueCount > 0 else { return [] }
    return await withTaskGroup(of: [QueueSummary]?.self) { group in
      group.addTask {
        await core.queueSummaries.next { [core] in
          let ids: [UInt64] = await core.runner.readState { $0.queues.ids } ?? []
          let queues: [QueueHandle] = ids.compactMap(core.runner.log(id:)).map {
            QueueHandle($0, core, rights: nil)
          }
          return (try? await QueueHandle.summaries(of: queues)) ?? []
        }
      }
      group.addTask {
        try? await Task.sleep(for: Self.longestSummary)
        return nil
      }
      defer { group.cancelAll() }
      return await group.next()?.flatMap(\.self) ?? []
    }
  }

  static func check(_ name: String) throws(OperationError) {
    guard LogName.isValid(name) else {
      throw .invalid("queue", "a queue's name has \(LogName.rule)")
    }
  }
}

extension LogServiceCore {
  package var queues: QueueOperations { QueueOperations(core: self) }
}
