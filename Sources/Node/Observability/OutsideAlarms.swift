package import ClusterProtocol
package import GroupRunner
import Synchronization

/// Collects a server's alarms about matters outside the log. Safe to use from any thread.
package final class OutsideAlarms: Sendable {
  package enum Source: CaseIterable, Sendable { case files, otherServers, seeds, groups, stop }

  private let runner: GroupRunner
  private let alarms = Mutex<[Source: [ServerAlarm]]>([:])

  package init(_ runner: GroupRunner) { self.runner = runner }

  package func replace(_ source: Source, with new: [ServerAlarm]) {
    alarms.withLock { alarms in
      alarms[source] = new
      runner.raise(Source.allCases.flatMap { alarms[$0] ?? [] })
    }
  }
}
