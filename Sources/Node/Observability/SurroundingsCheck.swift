import ClusterProtocol
import ReplicaAccess
package import LogAPI
package import ReplicaRunner
import Synchronization

/// Raises an alarm if the access rules differ between servers, a record blocks a group, or a queue is at a limit. Checks at the start and every 10 s.
package struct SurroundingsCheck {
  private static let interval = Duration.seconds(10)
  /// How long a changed file may take to reach all servers. Kubernetes needs up to 90 s for a Secret.
  package static let timeToSpread: Duration = .seconds(120)

  private let runner: ReplicaRunner
  private let alarms: OutsideAlarms
  private let rulesHash: @Sendable () -> UInt64
  private let queues: @Sendable () async -> [QueueInfo]
  /// Since when the rules of other servers have differed from the current ones, by their names.
  private var differing: [String: ContinuousClock.Instant] = [:]

  /// - Parameter rulesHash: returns the hash of the access rules in force.
  package init(
    _ runner: ReplicaRunner, _ alarms: OutsideAlarms, rulesHash: @escaping @Sendable () -> UInt64,
    queues: @escaping @Sendable () async -> [QueueInfo]
  ) {
    self.runner = runner
    self.alarms = alarms
    self.rulesHash = rulesHash
    self.queues = queues
  }

  /// Runs until its task is cancelled.
  package mutating func run() async {
    while !Task.isCancelled {
      let hash = rulesHash()
      if runner.rulesHash.exchange(hash, ordering: .relaxed) != hash { differing = [:] }
      let names: Set<String> = await serversWithOtherRules(than: hash)
      differing = Dictionary(uniqueKeysWithValues: names.map { ($0, differing[$0] ?? .now) })
      let alarm = rulesAlarm(Set(differing.filter { $0.value + Self.timeToSpread <= .now }.keys))
      alarms.replace(.otherServers, with: alarm.map { [$0] } ?? [])
      let ofGroups: [ServerAlarm] = runner.isLeader ? GroupHealth.alarms(runner.logs) : []
      alarms.replace(.groups, with: await ofGroups + QueueHealth.alarms(queues()))
      try? await Task.sleep(for: Self.interval)
    }
  }

  private func rulesAlarm(_ servers: Set<String>) -> ServerAlarm? {
    guard !servers.isEmpty else { return nil }
    return ServerAlarm(
      .rulesDiffer,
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
