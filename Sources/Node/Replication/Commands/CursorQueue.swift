import ClusterProtocol
import CommitLog
import LogState
import Mutants

/// Changes of cursors that are not in the log yet.
final class CursorQueue: Coordinator {
  /// An entry takes no further whole topic once it has so many partitions of them.
  private static let partitionsPerEntry: Int = 1_000

  private var changes: [(id: UInt64, change: CursorChange)] = []
  private let limits: SubjectLimits

  init(_ limits: SubjectLimits = SubjectLimits()) { self.limits = limits }

  var hasRequests: Bool { !changes.isEmpty }

  func begin(_ change: CursorChange, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal)
  {
    try host.requireWritable()
    if try host.admit(change.space(in: host.latest), for: change, id: id) { add(change, id) }
  }

  func add(_ change: CursorChange, _ id: UInt64) { changes.append((id, change)) }

  func takeAll() -> [UInt64] { exchange(&changes, with: []).map(\.id) }

  func write(on host: any CoordinatorHost) {
    let (entry, outcomes) = takeEntry(
      after: host.latest,
      table: Mutant.cursorsJudgedByApplied.isOn ? host.applied.cursors : host.latest.cursors)
    if !entry.cursors.isEmpty { host.propose(.cursors, entry) }
    // A refusal waits, too: the earlier change on which it rests may still be uncommitted.
    host.answerWhenCommitted(
      outcomes.map { id, outcome in
        guard case .cursor(let cursor) = outcome else { return (id, outcome) }
        return (id, .cursor(host.latest.cursors[cursor.name, of: cursor.log] ?? cursor))
      })
  }

  /// Removes the changes that can share the next entry, validates them against `table`, and returns that entry.
  func takeEntry(after latest: ReplicatedState, table: CursorTable) -> (
    entry: CursorsEntry, outcomes: [(id: UInt64, outcome: CommandOutcome)]
  ) {
    let revision = latest.histories.number(of: latest.tail.nextIndex)
    var entry = CursorsEntry()
    var budget: CursorBudget = CursorBudget(table, limits)
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    for (id, change) in takeFirstOfEachName(in: latest.logs) {
      let log = change.log.flatMap { latest.logs[$0] }
      if let name = change.log, !Self.concerns(change, log?.id) {
        outcomes.append((id, .refused(.log(.notFound(name)))))
        continue
      }
      if let log, log.isQueue {
        outcomes.append((id, .refused(.log(.queue(log.name, .lacks("cursors"))))))
        continue
      }
      if let held = change.history, let offset = change.nextOffset,
        latest.histories.isAbandoned(batch: held, at: offset, of: log?.id ?? 0)
      {
        outcomes.append((id, .refused(.cursor(.abandoned))))
        continue
      }
      do throws(CursorRefusal) {
        if change.topic != nil {
          var all: [CursorState] = try change.applied(
            toPartitions: change.partitions(in: latest.logs), in: table, revision: revision)
          var rest: CursorBudget = budget
          for place in all.indices where table[change.name, of: all[place].log] == nil {
            all[place] = try rest.admit(all[place], by: change.subject)
          }
          budget = rest
          entry.cursors += all
          outcomes.append((id, .done))
          continue
        }
        let current = table[change.name, of: log?.id ?? 0]
        var new = try change.applied(
          to: current, revision: revision, log: log?.id ?? 0,
          end: log?.offsets.upperBound ?? latest.tail.nextOffset)
        if current == nil { new = try budget.admit(new, by: change.subject) }
        if new != current { entry.cursors.append(new) }
        outcomes.append((id, change.nextOffset == nil ? .done : .cursor(new)))
      } catch {
        outcomes.append((id, .refused(.cursor(error))))
      }
    }
    return (entry, outcomes)
  }

  /// Whether the change's log exists, and is the topic in which its offsets were looked up. Inlined, it crashes Swift 6.3's optimizer.
  @inline(never)
  private static func concerns(_ change: CursorChange, _ id: UInt64?) -> Bool {
    guard let topic = change.topic else { return id != nil }
    return topic.id == id
  }

  /// Removes and returns the first change of each cursor. A second one has to see the revision of the first.
  private func takeFirstOfEachName(in logs: LogTable) -> [(
    id: UInt64, change: CursorChange
  )] {
    var names: Set<String> = []
    // By topic and name: whether a change of the whole topic is among those so far.
    var topics: [String: Bool] = [:]
    var partitions: Int = 0
    var taken: [(id: UInt64, change: CursorChange)] = []
    var rest: [(id: UInt64, change: CursorChange)] = []
    for next in changes {
      let (log, isWhole): (String, Bool) = (next.change.log ?? "", next.change.topic != nil)
      let topic: String = "\(LogTable.topic(ofPartition: log) ?? log)/\(next.change.name)"
      let earlier: Bool? = topics[topic]
      topics[topic] = isWhole || earlier == true
      if isWhole, earlier == nil, partitions < Self.partitionsPerEntry {
        partitions += max(1, Int(logs[log]?.partitions ?? 0))
        taken.append(next)
      } else if !isWhole, earlier != true, names.insert("\(log)/\(next.change.name)").inserted {
        taken.append(next)
      } else {
        rest.append(next)
      }
    }
    changes = rest
    return taken
  }
}

extension CursorChange {
  /// About the most that the change of a whole topic adds to the replicated state; otherwise 0.
  var stateBytes: Int {
    let each: Int = 40 + name.utf8.count + subject.utf8.count + metadata.utf8.count
    return each * (topic?.offsets.count ?? 0)
  }

  fileprivate func space(in state: ReplicatedState) -> SpaceRequest {
    guard nextOffset != nil else { return .deletion }
    let bytes: UInt64 = UInt64(stateBytes)
    let adds: Bool =
      bytes > 0 && partitions(in: state.logs).contains { state.cursors[name, of: $0] == nil }
    let own: Int = 40 + name.utf8.count + subject.utf8.count + metadata.utf8.count
    return SpaceRequest(.advance, bytes: max(bytes, UInt64(own)), state: adds ? bytes : 0)
  }
}
