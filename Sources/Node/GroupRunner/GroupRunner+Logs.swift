package import ClusterProtocol
package import CommitLog
package import GroupAccess
import LogGroup
package import LogState
import NIOCore
import Raft
import Synchronization

extension GroupRunner {
  /// The logs as of the last applied entry. Any thread.
  package var logs: CommittedLogs { committedLogs.withLock { $0 } }

  /// The histories as of the last applied entry. Any thread.
  package var histories: Histories { committedLogs.withLock { $0.histories } }

  /// Grows whenever `logs` changes. Any thread.
  package var logsVersion: Int { logsChanges.load(ordering: .sequentiallyConsistent) }

  /// Grows when a log begins to expire when idle, after `logs` shows that. Any thread.
  package var expiryVersion: Int { expiringLogsAdded.load(ordering: .acquiring) }

  /// - Parameter ids: of the logs that have changed; nil if any may have.
  func noteExpiring(among ids: [UInt64]?) {
    var hasNew = ids == nil
    if ids == nil { expiringLogs = [] }
    for id in ids ?? [] {
      if replica.applied.logs[id: id]?.idleMs ?? 0 > 0 {
        if expiringLogs.insert(id).inserted { hasNew = true }
      } else if !expiringLogs.isEmpty {
        expiringLogs.remove(id)
      }
    }
    if hasNew { expiringLogsAdded.add(1, ordering: .releasing) }
  }

  /// A named log as of the last applied entry. Any thread.
  package func log(id: UInt64) -> NamedLog? { committedLogs.withLock { $0.named[id: id] } }

  /// The offsets that may be read of the default log: from its start to its last committed record. Any thread.
  package var available: Range<UInt64> {
    let start = max(log.offsets.lowerBound, committedStart)
    return start..<max(start, committedEnd)
  }

  /// The offsets that may be read of a named log. Any thread.
  package func available(_ named: NamedLog) -> Range<UInt64> {
    let offsets = named.offsets
    guard !offsets.isEmpty, named.start.index < log.engine.firstKeptIndex else { return offsets }
    // This server lacks the oldest records, usually because it has installed a snapshot, but not yet the entry that deletes them.
    do throws(CommitLogError) {
      let first = try PartReader(log.engine).first(of: named.parts, from: offsets.lowerBound) {
        _, _ in true
      }
      return max(
        offsets.lowerBound, first?.header.baseOffset ?? offsets.upperBound)..<offsets.upperBound
    } catch {
      // A read of these records reports the error.
      return offsets
    }
  }

  /// Size of the default log on this server's disk, in bytes. Any thread.
  package var defaultBytes: UInt64 { logs.named.wasUsed ? log.engine.defaultBytes : log.sizeBytes }

  /// The limits in force for a log with these settings: its own, or else those of this server's configuration.
  package func retention(_ settings: LogSettings) -> (limits: Retention, waitsForCursors: Bool) {
    (replica.disk.retention(settings), replica.retainsForCursors(settings))
  }

  /// A backup of the entries that are never replaced, and of the state before them. May wait for the disk. Any thread.
  /// - Parameter salvages: if the state or deleted records are damaged, sends only the default log's records, provided that
  ///   there are no others.
  package func backupStream(salvages: Bool) throws(CommitLogError) -> BackupStream {
    replica.engine.noteCommitted(logs.index)
    let mayOmitState = salvages && !logs.named.wasUsed
    do throws(CommitLogError) {
      if mayOmitState, let first = log.segmentFiles.first { try log.check(first.path) }
      return try replica.disk.withFirstState { (state, index) throws(CommitLogError) in
        try log.backupStream(committedEnd: committedEnd, state: state, stateIndex: index)
      }
    } catch {
      guard mayOmitState, error.isDamage else { throw error }
      let records = try log.backupStream(committedEnd: committedEnd)
      // Records of a named log would be useless without the state.
      guard !logs.named.wasUsed else { throw error }
      return records
    }
  }

  /// The alarm about a log that keeps old segments on disk.
  var pinnedSpaceAlarm: ServerAlarm? {
    pinnedSpace.map { pinned in
      let name = pinned.log.isEmpty ? "default" : pinned.log
      return ServerAlarm(
        "LOG_PINS_SPACE",
        "old records of the log \"\(name)\" keep \(pinned.bytes >> 20) MiB of deleted data on disk, because all logs share "
          + "their files and this server does not pack them: turn on storage.pack, finish the upgrade, or look for errors in the "
          + "server's log. Or else shorten the retention of that log; others may have old records there, too"
      )
    }
  }
}
