import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import Protobuf

/// Changes of named logs that are not in the log yet.
final class LogQueue: Coordinator {
  /// An entry takes no further request once it has so many changes. One request can change a thousand partitions.
  private static let maxChanges = 1_000

  private var requests: [(id: UInt64, request: LogRequest)] = []
  private let limits: SubjectLimits

  init(_ limits: SubjectLimits = SubjectLimits()) { self.limits = limits }

  var hasRequests: Bool { !requests.isEmpty }

  func begin(_ request: LogRequest, id: UInt64, on host: any CoordinatorHost) throws(CommandRefusal)
  {
    try host.requireWritable()
    let need: SpaceRequest = request.space(for: host.latest.logs[request.name])
    if try host.admit(need, for: request, id: id) { add(request, id) }
  }

  func add(_ request: LogRequest, _ id: UInt64) { requests.append((id, request)) }

  func takeAll() -> [UInt64] { exchange(&requests, with: []).map(\.id) }

  func write(on host: any CoordinatorHost) {
    let (entry, outcomes) = takeEntry(after: host.latest, clock: host.logTime)
    // Even refusals get an entry. Its commit proves that they rest on the current state, and not on a deposed leader's.
    host.propose(.logs, entry)
    host.answerWhenCommitted(outcomes)
  }

  /// Removes the first requests, and returns the entry for them. Each is validated against the result of those before it.
  func takeEntry(after latest: ReplicatedState, clock: UInt64) -> (
    entry: LogChanges, outcomes: [(id: UInt64, outcome: CommandOutcome)]
  ) {
    var logs = latest.logs
    var entry = LogChanges()
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    for (id, request) in requests where entry.changes.count < Self.maxChanges {
      do throws(LogRefusal) {
        let changes = try limits.admitting(request.changes(of: logs), to: logs, by: request.subject)
        for change in changes { logs.apply(change, in: latest.tail.nextIndex, at: clock) }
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

extension LogRequest {
  fileprivate func space(for old: NamedLog?) -> SpaceRequest {
    let added: UInt64 = UInt64(stateBytes(of: old))
    switch (action, old) {
    case (.create, nil): return SpaceRequest(.add, state: added)
    case (.create, _): return SpaceRequest(.advance)
    case (_, nil): return SpaceRequest(.free)
    case (.truncate, _), (.delete, _): return .deletion
    case (.update, let old?), (.close, let old?):
      // The entry repeats all settings for each partition. Shorter limits free space.
      let bytes: UInt64 =
        UInt64(max(1, old.partitions)) * UInt64(16 + old.settings.serialized().count)
      return added > 0
        ? SpaceRequest(.add, bytes: bytes, state: added)
        : SpaceRequest(.free, bytes: bytes, state: bytes)
    }
  }

  /// About the most that it adds to the replicated state.
  private func stateBytes(of old: NamedLog?) -> Int {
    var new: LogSettings
    switch (action, old) {
    case (.create(let settings, _), nil): new = settings
    case (.update(let change), let old?):
      new = old.settings
      guard (try? new.merge(change)) != nil else { return 0 }
    default: return 0
    }
    func bytes(_ settings: LogSettings) -> Int {
      let labels: Int = settings.labels.pairs.reduce(0) {
        $0 + 8 + $1.key.utf8.count + $1.value.utf8.count
      }
      let names: Int = name.utf8.count + subject.utf8.count + settings.contentType.utf8.count
      let logs: Int = settings.queue == nil ? max(1, Int(settings.partitions)) : 2
      return logs * (Int(StateSize.bytesOfLog) + names + labels)
    }
    return max(0, bytes(new) - (old.map { bytes($0.settings) } ?? 0))
  }
}
