import ClusterProtocol
import CommitLog
import Coordinators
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

  /// All queues by name, for the metrics and the alarms. Empty unless this server leads. Waits for no disk.
  package func summaries() async -> [QueueSummary] {
    guard core.runner.isLeader, core.runner.logs.named.queueCount > 0 else { return [] }
    return await core.queueSummaries.next { await sampleAll() } ?? []
  }

  private func sampleAll() async -> [QueueSummary] {
    let ids: [UInt64] = await core.runner.readState { $0.queues.ids } ?? []
    let table: LogTable = core.runner.logs.named
    let logs: [NamedLog] = ids.compactMap { table[id: $0] }.sorted { $0.name < $1.name }
    var all: [QueueSummary] = []
    all.reserveCapacity(logs.count)
    for start in stride(from: 0, to: logs.count, by: Self.maxSamplesAtOnce) {
      let some: ArraySlice<NamedLog> = logs[start...].prefix(Self.maxSamplesAtOnce)
      let outcome: CommandOutcome = await core.runner.request(
        .queue(QueueRequest(0, .sample(some.map(\.id)))), by: nil)
      guard case .samples(let samples)? = outcome.answer(as: QueueOutcome.self) else { return [] }
      for case (let log, let counts?) in zip(some, samples) {
        all.append(
          QueueSummary(
            info: QueueInfo(log, counts), readFailure: counts.readFailure,
            missingZone: counts.missingZone, skippedTimes: counts.skippedTimes))
      }
    }
    return all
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
