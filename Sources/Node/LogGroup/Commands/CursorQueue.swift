import ClusterProtocol
import CommitLog
import LogState

/// Changes of cursors that are not in the log yet. Those that arrive during a disk write share the entry after it.
struct CursorQueue {
  private var changes: [(id: UInt64, change: CursorChange)] = []

  var isEmpty: Bool { changes.isEmpty }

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
    var (created, creators) = (0, table.creators)
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    for (id, change) in takeFirstOfEachName() {
      let log = change.log.flatMap { latest.logs[$0] }
      if let name = change.log, log == nil {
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
        let current = table[change.name, of: log?.id ?? 0]
        var new = try change.applied(
          to: current, revision: revision, log: log?.id ?? 0,
          end: log?.offsets.upperBound ?? latest.tail.nextOffset,
          isTableFull: table.count + created >= CursorTable.limit)
        if current == nil {
          guard limits.cursors == 0 || creators[change.subject] < limits.cursors else {
            throw .subjectLimit(change.subject, limit: limits.cursors)
          }
          new.creator = limits.creator(change.subject)
          creators.add(1, to: new.creator)
          created += 1
        }
        if new != current { entry.cursors.append(new) }
        outcomes.append((id, change.nextOffset == nil ? .done : .cursor(new)))
      } catch {
        outcomes.append((id, .refused(.cursor(error))))
      }
    }
    return (entry, outcomes)
  }

  /// Removes and returns the first change of each cursor. A second one has to see the revision of the first.
  private mutating func takeFirstOfEachName() -> [(id: UInt64, change: CursorChange)] {
    var names: Set<String> = []
    var taken: [(id: UInt64, change: CursorChange)] = []
    var rest: [(id: UInt64, change: CursorChange)] = []
    for next in changes {
      if names.insert("\(next.change.log ?? "")/\(next.change.name)").inserted {
        taken.append(next)
      } else {
        rest.append(next)
      }
    }
    changes = rest
    return taken
  }
}
