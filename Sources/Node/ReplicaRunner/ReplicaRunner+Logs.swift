package import ClusterProtocol
package import CommitLog
import Maintenance
package import ReplicaAccess
import Replication
package import LogState
import NIOCore

extension ReplicaRunner {
  /// The logs as of the last applied entry. Any thread.
  package var logs: CommittedLogs { view.logs }

  /// The histories as of the last applied entry. Any thread.
  package var histories: Histories { view.histories }

  /// Grows whenever `logs` changes. Any thread.
  package var logsVersion: Int { view.version }

  /// Grows when a log begins to expire when idle, after `logs` shows that. Any thread.
  package var expiryVersion: Int { expiringLogs.version }

  /// A named log as of the last applied entry. Any thread.
  package func log(id: UInt64) -> NamedLog? { view.log(id: id) }

  /// The offsets that may be read of the default log: from its start to its last committed record. Any thread.
  package var available: Range<UInt64> {
    let start = max(log.offsets.lowerBound, committedStart)
    return start..<max(start, committedEnd)
  }

  /// The offsets that may be read of a named log. Any thread.
  package func available(_ named: NamedLog) -> Range<UInt64> {
    let offsets = named.offsets
    guard mayLackOldest(of: named) else { return offsets }
    // This server lacks the oldest records, usually because it has installed a snapshot, but not yet the entry that deletes them.
    do throws(CommitLogError) {
      let reader = LogReader(log.engine, reach: .disk)
      let stored: UInt64 =
        try reader.firstStored(of: named.parts, from: offsets.lowerBound, reach: .ofThisThread)
        ?? offsets.upperBound
      return max(offsets.lowerBound, named.start(deletingBefore: stored))..<offsets.upperBound
    } catch {
      // A read of these records reports the error.
      return offsets
    }
  }

  /// Size of the default log on this server without compression, in bytes. Any thread.
  package var defaultBytes: UInt64 {
    logs.named.wasUsed || log.engine.lastPacked > 0 ? log.engine.defaultBytes : log.sizeBytes
  }

  /// The limits in force for a log with these settings: its own, or else the longest of all members.
  package func retention(_ settings: LogSettings) -> (limits: Retention, waitsForCursors: Bool) {
    let defaults: RetentionDefaults = status.retention
    return (
      defaults.limits(of: settings), settings.retainsForCursors(orElse: defaults.retainsForCursors)
    )
  }

  /// A backup of the entries that are never replaced, and of the state before them. May wait for the disk. Any thread.
  /// - Parameter salvages: if the state or deleted records are damaged, sends only the default log's records, provided that
  ///   there are no others.
  package func backupStream(salvages: Bool) throws(CommitLogError) -> BackupStream {
    let (committed, engine): (CommittedLogs, LogEngine<LinuxDisk>) = (logs, replica.engine)
    engine.noteCommitted(committed.index)
    // Its files have erased records, and it lacks the entries that say which.
    if committed.hidesErased { throw .incomplete(entries: 1...max(1, committed.index)) }
    let mayOmitState = salvages && !logs.named.wasUsed
    do throws(CommitLogError) {
      if mayOmitState, let first = log.segmentFiles.first { try log.check(first.path) }
      return try replica.disk.checkpointer.withBackupState(
        withoutErasedAsOf: committed.hasOpenErasures ? committed.index : nil
      ) { (state, index, live) throws(CommitLogError) in
        try log.backupStream(
          committedEnd: committedEnd, state: state, stateIndex: index, live: live
        ) {
          var needed = NeededRecords()
          needed.add($0, upTo: $1, committed.named, defaultStart: committed.defaultStart, engine)
          return needed.isEmpty
        }
      }
    } catch {
      guard mayOmitState, error.isDamage else { throw error }
      let records = try log.backupStream(committedEnd: committedEnd)
      // Records of a named log would be useless without the state.
      guard !logs.named.wasUsed else { throw error }
      return records
    }
  }
}
