import ClusterProtocol
import GroupAccess
package import GroupRunner
import Synchronization

/// Raises an alarm if the access rules differ between servers, or a record blocks a group. Checks at the start and every 10 s.
package struct SurroundingsCheck {
  private static let interval = Duration.seconds(10)

  private let runner: GroupRunner
  private let alarms: OutsideAlarms
  private let rulesHash: @Sendable () -> UInt64
  /// Servers whose rules differed at the last check. Only two checks in a row raise the alarm: when an operator changes
  /// the rules, the files are replaced one after the other.
  private var differing: Set<String> = []

  /// - Parameter rulesHash: returns the hash of the access rules in force.
  package init(
    _ runner: GroupRunner, _ alarms: OutsideAlarms, rulesHash: @escaping @Sendable () -> UInt64
  ) {
    self.runner = runner
    self.alarms = alarms
    self.rulesHash = rulesHash
  }

  /// Runs until its task is cancelled.
  package mutating func run() async {
    while !Task.isCancelled {
      let hash = rulesHash()
      runner.rulesHash.store(hash, ordering: .relaxed)
      let now = await serversWithOtherRules(than: hash)
      let alarm = rulesAlarm(now.intersection(differing))
      differing = now
      alarms.replace(.otherServers, with: alarm.map { [$0] } ?? [])
      alarms.replace(.groups, with: runner.isLeader ? GroupHealth.alarms(runner.logs) : [])
      try? await Task.sleep(for: Self.interval)
    }
  }

  private func rulesAlarm(_ servers: Set<String>) -> ServerAlarm? {
    guard !servers.isEmpty else { return nil }
    return ServerAlarm(
      "RULES_DIFFER",
      "the access rules differ from those of \(servers.sorted().joined(separator: ", ")): "
        + "use the same acl.policy on all servers")
  }

  private func serversWithOtherRules(than hash: UInt64) async -> Set<String> {
    var found: Set<String> = []
    for member in runner.status.members where member.id != runner.id {
      guard let other = await runner.report(of: member)?.rulesHash, other != 0, other != hash else {
        continue
      }
      found.insert(member.name)
    }
    return found
  }
}
