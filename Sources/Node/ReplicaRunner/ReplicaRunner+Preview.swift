package import ClusterProtocol
package import CommitLog
import Maintenance
import Replication
import NIOCore

extension ReplicaRunner {
  /// See `LogStarts.previewStart`. Waits for the event loop and the disk, so it must not run on an event loop.
  package func previewStart(
    of id: UInt64, after change: LogSettings, reach: Reach
  ) throws(CommitLogError) -> UInt64 {
    let input = eventLoop.submit { [self] in
      replica.maintenance.retentionRun(replica.facts(at: Self.now()))
    }
    guard let run = try? input.wait() else { throw .closed }
    return try replica.disk.maintenance.starts.previewStart(of: id, run, reach: reach) {
      try $0.merge(change)
    }
  }
}
