import Maintenance
import NIOCore
package import CommitLog
import Replication

/// Retention: `maintenanceThread` removes segments, and the replica appends the entry that moves the log's start.
extension ReplicaRunner {
  func applyRetention(_ run: RetentionRun) {
    maintenanceThread.run { [disk = replica.disk, eventLoop, self] in
      let result = Result { () throws(CommitLogError) in try disk.maintenance.applyRetention(run) }
      let space: SpaceMeasurement? = disk.meter.measure()
      eventLoop.execute { [self] in
        replica.measured(space)
        step { replica.finish(.retention(result), at: $0) }
      }
    }
  }

  /// Deletes the segments whose records are all before the start of the log. Returns the error if that failed.
  package func applyLogStart() async -> CommitLogError? {
    switch await request(.removeBeforeStart, by: nil) {
    case .refused(.disk(let error)): error
    case .refused, .unknown: .closed
    case .done, .producer, .cursor, .log, .coordinated: nil
    }
  }
}
