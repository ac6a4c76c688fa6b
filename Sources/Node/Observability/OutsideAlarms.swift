package import ClusterProtocol
package import ReplicaRunner
import Synchronization

/// Collects a server's alarms about matters outside the log. Safe to use from any thread.
package final class OutsideAlarms: Sendable {
  package enum Source: Hashable, Comparable, Sendable {
    case files, otherServers, seeds
    /// By its place in the server's list.
    case feature(Int)
    case indexes, stop
  }

  private let runner: ReplicaRunner
  private let alarms = Mutex<[Source: [ServerAlarm]]>([:])

  package init(_ runner: ReplicaRunner) { self.runner = runner }

  package func replace(_ source: Source, with new: [ServerAlarm]) {
    alarms.withLock { alarms in
      alarms[source] = new
      runner.raise(alarms.sorted { $0.key < $1.key }.flatMap(\.value))
    }
  }
}
