import ClusterProtocol
import CommitLog
import LogState
import Protobuf
import Raft

/// Changes of cursors: queued, and written together when the disk is free.
extension Replica {
  /// Appends one entry for the queued changes of cursors, when the disk can write it.
  func writeCursors() {
    guard !cursorQueue.isEmpty else { return }
    do throws(CommandRefusal) {
      try requireWritable()
    } catch {
      for (id, _) in cursorQueue.takeAll() {
        effects.append(.resolved(id: id, .refused(error)))
      }
      return
    }
    guard !diskQueue.isBusy else { return }
    let table = core.mutant == .cursorsJudgedByApplied ? applied.cursors : latest.cursors
    let revision = latest.histories.number(of: latest.tail.nextIndex)
    var entry = CursorsEntry()
    var created = 0
    var outcomes: [(id: UInt64, outcome: CommandOutcome)] = []
    for (id, change) in cursorQueue.takeFirstOfEachName() {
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
        let new = try change.applied(
          to: current, revision: revision, log: log?.id ?? 0,
          end: log?.offsets.upperBound ?? latest.tail.nextOffset,
          isTableFull: table.count + created >= CursorTable.limit)
        if new != current { entry.cursors.append(new) }
        if current == nil { created += 1 }
        outcomes.append((id, change.nextOffset == nil ? .done : .cursor(new)))
      } catch {
        outcomes.append((id, .refused(.cursor(error))))
      }
    }
    if !entry.cursors.isEmpty { submit(control(.cursors, entry.serialized())) }
    // A refusal waits, too: the earlier change on which it rests may still be uncommitted.
    for (id, outcome) in outcomes {
      var outcome = outcome
      if case .cursor(let cursor) = outcome {
        outcome = .cursor(latest.cursors[cursor.name, of: cursor.log] ?? cursor)
      }
      waiters.append(Waiter(id: id, index: latest.tail.nextIndex - 1, outcome: outcome))
    }
    resolveWaiters(...committedIndex) { $0.outcome }
  }
}
