import ClusterProtocol
import CommitLog
import LogState

/// Changes of named logs that are not in the log yet. Those that arrive during a disk write share the entry after it.
struct LogQueue {
  /// An entry takes no further request once it has so many changes. One request can change a thousand partitions.
  private static let maxChanges = 1_000

  private var requests: [(id: UInt64, request: LogRequest)] = []

  var isEmpty: Bool { requests.isEmpty }

  mutating func add(_ request: LogRequest, _ id: UInt64) { requests.append((id, request)) }

  /// Removes all requests, and returns their ids.
  mutating func takeAll() -> [UInt64] {
    defer { requests = [] }
    return requests.map(\.id)
  }

  /// Removes the first requests, and returns the entry for them. Each is validated against the result of those before it.
  mutating func takeEntry(
    after latest: ReplicatedState, clock: UInt64, limits: SubjectLimits = SubjectLimits()
  ) -> (
    entry: LogChanges, outcomes: [(id: UInt64, outcome: CommandOutcome)]
  ) {
    let limits = limits.at(featureLevel: latest.featureLevel)
    var logs = latest.logs
    let time = max(clock, latest.tail.lastLogTime)
    var entry = LogChanges()
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    for (id, request) in requests where entry.changes.count < Self.maxChanges {
      do throws(LogRefusal) {
        let changes = try limits.admitting(request.changes(of: logs), to: logs, by: request.subject)
        for change in changes { logs.apply(change, in: latest.tail.nextIndex, at: time) }
        entry.changes += changes
        outcomes.append((id, logs[id: changes[0].log].map { .log($0) } ?? .done))
      } catch {
        outcomes.append((id, .refused(.log(error))))
      }
    }
    requests.removeFirst(outcomes.count)
    return (entry, outcomes)
  }
}
