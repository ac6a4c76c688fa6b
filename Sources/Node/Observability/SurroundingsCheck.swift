import ClusterProtocol
import ReplicaAccess
import LogAPI
import LogOperations
package import ReplicaRunner
import Synchronization

/// Raises an alarm if the access rules differ between servers, or only others have revocation lists.
/// Checks at the start and every 10 s.
package struct SurroundingsCheck {
  /// The servers that differ from this one in some respect.
  private struct Difference {
    private var since: [String: ContinuousClock.Instant] = [:]

    /// Returns the names of those that have differed for `timeToSpread`; nil if there are none.
    mutating func lasting(among names: Set<String>) -> String? {
      since = Dictionary(uniqueKeysWithValues: names.map { ($0, since[$0] ?? .now) })
      let found: [String] = since.filter { $0.value + timeToSpread <= .now }.keys.sorted()
      return found.isEmpty ? nil : found.joined(separator: ", ")
    }
  }

  private static let interval = Duration.seconds(10)
  /// How long a changed file may take to reach all servers. Kubernetes needs up to 90 s for a Secret.
  package static let timeToSpread: Duration = .seconds(120)

  private let runner: ReplicaRunner
  private let alarms: OutsideAlarms
  private let rulesHash: @Sendable () -> UInt64
  private var otherRules: Difference = .init()
  private var missingLists: Difference = .init()

  /// - Parameter rulesHash: returns the hash of the access rules in force.
  package init(
    _ runner: ReplicaRunner, _ alarms: OutsideAlarms, rulesHash: @escaping @Sendable () -> UInt64
  ) {
    self.runner = runner
    self.alarms = alarms
    self.rulesHash = rulesHash
  }

  /// Runs until its task is cancelled.
  package mutating func run() async {
    while !Task.isCancelled {
      let hash = rulesHash()
      if runner.rulesHash.exchange(hash, ordering: .relaxed) != hash { otherRules = Difference() }
      alarms.replace(.otherServers, with: await compareWithOthers(rules: hash))
      try? await Task.sleep(for: Self.interval)
    }
  }

  private mutating func compareWithOthers(rules hash: UInt64) async -> [ServerAlarm] {
    let own: SharedRevocations = runner.revocations.withLock { $0 }
    var request = ReportRequest()
    if own.isEmpty { request.seenRevocations = own.fingerprint }
    var (withOtherRules, withLists): (Set<String>, Set<String>) = ([], [])
    for member in runner.status.members where member.id != runner.id {
      guard let report = await runner.report(of: member, request) else { continue }
      if report.rulesHash != 0, report.rulesHash != hash { withOtherRules.insert(member.name) }
      if !report.revocations.isEmpty { withLists.insert(member.name) }
    }
    var found: [ServerAlarm] = []
    if let names = otherRules.lasting(among: withOtherRules) {
      let text: String =
        "the access rules differ from those of \(names): use the same acl.policy on all servers"
      found.append(ServerAlarm(.rulesDiffer, text))
    }
    if let names = missingLists.lasting(among: withLists) {
      let text: String =
        "tls.crl is set on \(names) but not here, so this server accepts revoked certificates: "
        + "set it, and send SIGHUP"
      found.append(ServerAlarm(.crlOutdated, text))
    }
    return found
  }
}
