import ClusterProtocol
import CommitLog
import LogState

/// Changes of cursors that are not in the log yet. Those that arrive during a disk write share the entry after it.
struct CursorQueue {
  /// An entry takes no further whole topic once it has so many partitions of them.
  private static let partitionsPerEntry: Int = 1_000

  private var changes: [(id: UInt64, change: CursorChange)] = []

  var isEmpty: Bool { changes.isEmpty }
  var hasTopics: Bool { changes.contains { $0.change.topic != nil } }

  mutating func add(_ change: CursorChange, _ id: UInt64) { changes.append((id, change)) }

  /// Removes all changes, and returns their ids.
  mutating func takeAll() -> [UInt64] {
    defer { changes = [] }
    return changes.map(\.id)
  }

  /// Removes the changes that can share the next entry, validates them against `table`, and returns that entry.
  mutating func takeEntry(
    after latest: ReplicatedState, table: CursorTable, limits: SubjectLimits = SubjectLimits()
  ) -> (
    entry: CursorsEntry, outcomes: [(id: UInt64, outcome: CommandOutcome)]
  ) {
    let revision = latest.histories.number(of: latest.tail.nextIndex)
    var entry = CursorsEntry()
    let limits = limits.at(featureLevel: latest.featureLevel)
    var budget: CursorBudget = CursorBudget(table, limits)
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    for (id, change) in takeFirstOfEachName(in: latest.logs) {
      let log = change.log.flatMap { latest.logs[$0] }
      if let name = change.log, !Self.concerns(change, log?.id) {
        outcomes.append((id, .refused(.log(.notFound(name)))))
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
  private mutating func takeFirstOfEachName(in logs: LogTable) -> [(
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
