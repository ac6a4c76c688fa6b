import NIOCore
import Raft
package import CommitLog
import LogGroup
import Synchronization

/// Retention: `maintenanceThread` removes segments, and the replica appends the entry that moves the log's start.
extension GroupRunner {
  func applyRetention(_ run: RetentionRun) {
    maintenanceThread.run { [disk = replica.disk, eventLoop, self] in
      let appended = appendedBytes.load(ordering: .relaxed)
      let space = DiskSpace(disk.engine.folder)
      let result = Result { () throws(CommitLogError) in try disk.applyRetention(run) }
      let pinned = disk.pinnedSpace(run)
      eventLoop.execute { [self] in
        pinnedSpace = pinned
        replica.measured(space, by: settings.freeSpace, after: appended)
        step { replica.retentionDone(result, at: $0) }
      }
    }
  }

  /// Deletes the segments whose records are all before the start of the log. Returns the error if that failed.
  package func applyLogStart() async -> CommitLogError? {
    switch await request(.removeBeforeStart, by: nil) {
    case .refused(.disk(let error)): error
    case .refused, .unknown: .closed
    case .done, .producer, .cursor, .log: nil
    }
  }
}
