import ClusterProtocol
import CommitLog
import LogState
import DiskPlanner
import Mutants
package import Raft

/// Routes the events about compaction to `CompactionSchedule`, and appends what its steps find.
extension Replica {
  package var compactionStatus: CompactionStatus { compaction.status }

  var compactionDue: Instant { compaction.due(applied: committedIndex) }

  /// Called when a retention run begins.
  func offerCompaction(_ run: RetentionRun) {
    guard run.logs.awaitsCompaction else { return compaction.stop() }
    guard run.mayPropose else { return }
    compaction.offer(run, applied.groups, admitsNextWrite ? budget.pressure : .full)
  }

  func startCompaction() {
    guard now >= compactionDue else { return }
    let records: Int = space.recordsToCompact(atMost: settings.compaction.stepRecords, own: room)
    guard records > 0, core.canPropose, !diskQueue.isBlocked,
      !Mutant.compactionStopsWhenFull.isOn || admitsNextWrite
    else {
      return compaction.postpone()
    }
    emit(compaction.begin(applied.logs, maxRecords: records, at: now))
  }

  /// Handles the result of the effect `compact`.
  package func compacted(_ result: CompactionResult, at now: Instant) -> [ReplicaEffect] {
    within(now) {
      if !core.canPropose || diskQueue.isBlocked { compaction.stop() }
      effects += compaction.report(result)
      let changes: [LogChange] = compaction.end(
        result, in: latest, time: max(time(at: self.now) ?? 0, latest.tail.lastLogTime),
        isUrgent: !admitsNextWrite || budget.pressure >= .high, at: self.now)
      guard !changes.isEmpty else { return }
      let own: Room = room
      space.compacted(changes, own: own)
      propose(.logs, LogChanges(changes))
    }
  }
}
