import ClusterProtocol
import CommitLog
import Glibc
package import Replication
import NIOCore
import Raft

/// Compaction: `compactionThread` reads the logs, and the replica appends the entries that remove records.
extension ReplicaRunner {
  /// Any thread.
  package var keyIndexBudget: KeyIndexBudget { replica.keyIndexBudget }

  /// Nil after the event loop has ended. Any thread.
  package func compactionStatus() async -> CompactionStatus? {
    try? await eventLoop.submit { self.replica.compactionStatus }.get()
  }

  func compact(_ run: CompactionRun) {
    if compactionThread == nil {
      compactionThread = DiskThread()
      // On Linux this concerns one thread. At the lowest priority, a busy server would never compact.
      compactionThread?.run { _ = nice(10) }
    }
    compactionThread?.run { [disk = replica.disk, eventLoop, self] in
      let result: CompactionResult = run.step(disk.starts)
      eventLoop.execute { [self] in step { replica.compacted(result, at: $0) } }
    }
  }

  var compactionAlarm: ServerAlarm? {
    let logs: [String] = replica.compactionStatus.limitedLogs
    guard let name = logs.first else { return lettersAlarm }
    let others: String = logs.count > 1 ? " and of \(logs.count - 1) more" : ""
    return ServerAlarm(
      .compactionLimited,
      "compaction of the log \"\(name)\"\(others) waits, because the deletion vectors would outgrow limits.deletionVectorBytes "
        + "(\(replica.settings.compaction.deletionVectorBytes) bytes): raise it on all servers, or delete or truncate compacted logs"
    )
  }

  private var lettersAlarm: ServerAlarm? {
    let holds: [CompactionStatus.Hold] = replica.compactionStatus.holds
    guard let hold = holds.first else { return nil }
    let others: String = holds.count > 1 ? "; so do \(holds.count - 1) more logs" : ""
    return ServerAlarm(
      .compactionLimited,
      "the log \"\(hold.log)\" keeps overwritten or deleted records, because they are dead letters of the group "
        + "\"\(hold.group)\"\(others): redrive the letters, or delete the group")
  }
}
