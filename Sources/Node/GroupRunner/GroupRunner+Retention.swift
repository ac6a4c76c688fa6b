import NIOCore
import Raft
package import CommitLog
import LogGroup

/// Retention: `maintenanceThread` removes segments, and the replica appends the entry that moves the log's start.
extension GroupRunner {
  func applyRetention(_ run: RetentionRun) {
    let before = replica.freeSpace
    maintenanceThread.run {
      [disk = replica.disk, freeSpace = settings.freeSpace, eventLoop, self] in
      let level = freeSpace.level(DiskSpace(disk.engine.folder), before: before)
      let result = Result { () throws(CommitLogError) in try disk.applyRetention(run) }
      let pinned = disk.pinnedSpace(run)
      eventLoop.execute { [self] in
        pinnedSpace = pinned
        replica.freeSpace = level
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
