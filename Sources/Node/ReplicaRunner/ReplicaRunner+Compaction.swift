import ClusterProtocol
import CommitLog
import Glibc
package import Maintenance
import Replication
import NIOCore

/// Compaction: `compactionThread` reads the logs, and the replica appends the entries that remove records.
extension ReplicaRunner {
  /// Any thread.
  package var keyIndexBudget: KeyIndexBudget { replica.maintenance.keyIndexBudget }

  /// Nil after the event loop has ended. Any thread.
  package func compactionStatus() async -> CompactionStatus? {
    try? await eventLoop.submit { self.replica.maintenance.compactionStatus }.get()
  }

  func compact(_ run: CompactionRun) {
    if compactionThread == nil {
      compactionThread = DiskThread()
      // On Linux this concerns one thread. At the lowest priority, a busy server would never compact.
      compactionThread?.run { _ = nice(10) }
    }
    compactionThread?.run { [disk = replica.disk, eventLoop, self] in
      let result: CompactionResult = disk.maintenance.compact(run)
      eventLoop.execute { [self] in step { replica.finish(.compaction(result), at: $0) } }
    }
  }

  var compactionAlarm: ServerAlarm? {
    let logs: [String] = replica.maintenance.compactionStatus.limitedLogs
    guard let name = logs.first else { return lettersAlarm }
    let others: String = logs.count > 1 ? " and of \(logs.count - 1) more" : ""
    return ServerAlarm(
      .compactionLimited,
      "compaction of the log \"\(name)\"\(others) waits, because the deletion vectors would outgrow limits.deletionVectorBytes "
        + "(\(replica.settings.maintenance.compaction.deletionVectorBytes) bytes): raise it on all servers, or delete or truncate compacted logs"
    )
  }

  private var lettersAlarm: ServerAlarm? {
    let holds: [CompactionStatus.Hold] = replica.maintenance.compactionStatus.holds
    guard let hold = holds.first else { return nil }
    let others: String = holds.count > 1 ? "; so do \(holds.count - 1) more logs" : ""
    return ServerAlarm(
      .compactionLimited,
      "the log \"\(hold.log)\" keeps overwritten or deleted records, because they are dead letters of the group "
        + "\"\(hold.group)\"\(others): redrive the letters, or delete the group")
  }
}
