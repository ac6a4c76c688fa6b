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
    let old: NamedLog? = host.latest.logs[request.name]
    let added: UInt64 = UInt64(request.stateBytes(of: old))
    let rewritten: UInt64 = old.map { request.rewrittenBytes(of: $0) } ?? 0
    // Settings may use the reserve, but must leave it room for a deletion.
    if added > 0 || rewritten > host.window / 8 {
      guard host.admit(state: added + rewritten / 2, expires: false) else { throw .diskFull }
    }
    try host.requireWritable()
    if request.needsRoom { try host.requireRoom() }
    add(request, id)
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
  /// Whether a full disk refuses it. The others can lead to free space.
  fileprivate var needsRoom: Bool {
    if case .create = action { true } else { settings.partitions > 0 }
  }

  /// The size of the entry that changes a topic's settings. It repeats all of them for each partition.
  fileprivate func rewrittenBytes(of log: NamedLog) -> UInt64 {
    switch action {
    case .update, .close: UInt64(log.partitions) * UInt64(16 + log.settings.serialized().count)
    case .create, .truncate, .delete: 0
    }
  }

  /// About the most that it adds to the replicated state.
  fileprivate func stateBytes(of old: NamedLog?) -> Int {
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
