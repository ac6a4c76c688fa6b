package import CommitLog
import ReplicaAccess
import LogAPI
import LogState

extension LogServiceCore {
  /// Whether a backup takes the right to all logs. Segments may still have the records of deleted ones.
  package var backupNeedsAllLogs: Bool { runner.logs.named.wasUsed }

  /// Waits for the disk.
  package func openBackup(salvages: Bool) throws(CommitLogError) -> BackupStream {
    try runner.backupStream(salvages: salvages)
  }
}
