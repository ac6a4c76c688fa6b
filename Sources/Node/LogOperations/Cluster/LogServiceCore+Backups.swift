package import CommitLog
import ReplicaAccess
import LogAPI
import LogState

extension LogServiceCore {
  /// Whether a backup takes the right to all logs. Segments may still have the records of deleted ones.
  package var backupNeedsAllLogs: Bool { runner.logs.named.wasUsed }

  /// The error for a backup that must include these logs; nil if all exist.
  package func missingLog(among names: [String]) -> OperationError? {
    let logs = runner.logs.named
    // Comparing text that is not ASCII can take quadratic time.
    return names.map(LogName.meant).first { !LogName.isLog($0) || logs.id(of: $0) == nil }
      .map { .noSuchLog($0, field: "logs") }
  }

  /// Waits for the disk.
  package func openBackup(salvages: Bool) throws(CommitLogError) -> BackupStream {
    try runner.backupStream(salvages: salvages)
  }
}
