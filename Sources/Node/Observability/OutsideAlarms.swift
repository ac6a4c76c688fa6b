package import ClusterProtocol
package import ReplicaRunner
import Synchronization

/// Collects a server's alarms about matters outside the log. Safe to use from any thread.
package final class OutsideAlarms: Sendable {
  package enum Source: CaseIterable, Sendable {
    case files, otherServers, seeds, groups, erasures, indexes, stop
  }

  private let runner: ReplicaRunner
  private let alarms = Mutex<[Source: [ServerAlarm]]>([:])

  package init(_ runner: ReplicaRunner) { self.runner = runner }

  package func replace(_ source: Source, with new: [ServerAlarm]) {
    alarms.withLock { alarms in
      alarms[source] = new
      runner.raise(Source.allCases.flatMap { alarms[$0] ?? [] })
    }
  }
}
