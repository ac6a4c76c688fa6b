import ClusterProtocol
import CommitLog
import LogOperations
import QueueCoordinator
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Raft

/// What any server does with queues, besides the handlers of `QueueCommands`. Any thread.
package struct QueueOperations: Sendable {
  /// The leader writes nothing while it counts so many queues, which takes about a millisecond.
  private static let maxSamplesAtOnce: Int = 500

  let core: LogServiceCore

  /// Only the counts of queues need the leader. So the web console of a cluster without any is not disturbed by an election.
  func hasNoQueues() async -> Bool {
    if core.runner.logs.named.queueCount == 0, core.runner.status.leader != nil {
      _ = await core.runner.linearizableEnd()
    }
    return core.runner.logs.named.queueCount == 0
  }

  /// All queues by name, for the metrics. Empty unless this server leads. Waits for no disk.
  package func summaries() async -> [QueueSummary] {
    guard leadsQueues else { return [] }
    return await core.queueFeature.summaries.next { await sample(skipsQuiet: false) } ?? []
  }

  /// The same for the alarms: only the queues that have unfinished jobs, or cause for an alarm.
  package func summariesForAlarms() async -> [QueueSummary] {
    leadsQueues ? await sample(skipsQuiet: true) : []
  }

  private var leadsQueues: Bool { core.runner.isLeader && core.runner.logs.named.queueCount > 0 }

  private func sample(skipsQuiet: Bool) async -> [QueueSummary] {
    let ids: [UInt64] = await core.runner.readState { $0.queues.ids } ?? []
    let table: LogTable = core.runner.logs.named
    var all: [QueueSummary] = []
    for start in stride(from: 0, to: ids.count, by: Self.maxSamplesAtOnce) {
      let some: [UInt64] = Array(ids[start...].prefix(Self.maxSamplesAtOnce))
      let outcome: CommandOutcome = await core.runner.request(
        .queue(QueueRequest(0, .sample(some, skipsQuiet: skipsQuiet))), by: nil)
      guard case .samples(let samples)? = outcome.answer(as: QueueOutcome.self) else { return [] }
      for case (let id, let counts?) in zip(some, samples) {
        guard let log = table[id: id] else { continue }
        all.append(
          QueueSummary(
            info: QueueInfo(log, counts), readFailure: counts.readFailure,
            missingZone: counts.missingZone, skippedTimes: counts.skippedTimes))
      }
    }
    // A summary is large, and slow to move.
    let names: [String] = all.map(\.info.name)
    return names.indices.sorted { names[$0] < names[$1] }.map { all[$0] }
  }
}

extension LogServiceCore {
  package var queues: QueueOperations { QueueOperations(core: self) }
}
