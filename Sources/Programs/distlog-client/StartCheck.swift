import ClientProgram
import DistlogClient

/// The part of `cluster verify` that finds a server which lacks the first records of a log.
///
/// Starts also differ while a deletion is replicated. So a record counts as missing only if another server still has it
/// after applying all entries that any server had applied.
struct StartCheck {
  /// How long to wait for servers that lag.
  private static let maxWait = Duration.seconds(3)

  /// By name and server.
  private var logs: [String: [String: (instanceID: String, start: UInt64)]]

  init(_ logs: [String: [String: LogDescription]]) {
    self.logs = logs.mapValues { $0.mapValues { ($0.instanceID, $0.offsets.lowerBound) } }
  }

  /// Records a later start, which a server has reported during the comparison.
  mutating func note(_ start: UInt64, of log: String, on server: String) {
    logs[log]?[server]?.start = start
  }

  /// Throws if a server lacks records that are not deleted.
  @MainActor
  func run(_ clients: [String: DistlogClient], _ context: VerbContext) async throws {
    let uneven = logs.filter { Set($0.value.values.map(\.start)).count > 1 }
    guard !uneven.isEmpty else { return }
    let lagging = try await lagging(among: Set(clients.keys), context.client())
    for id in lagging.sorted() {
      context.notes.warn("\(id) lags, so records that only it has count as deleted")
    }
    for (name, copies) in uneven.sorted(by: { $0.key < $1.key }) {
      for (id, client) in clients where !lagging.contains(id) {
        guard let current = try await describe(name, client) else { continue }
        for (other, copy) in copies
        where copy.instanceID == current.instanceID && other != id
          && copy.start > current.offsets.lowerBound
        {
          throw ProgramFailure(
            .unhealthy, code: .diverged,
            "\(other) lacks records of the log \"\(name)\" before offset \(copy.start), but on \(id) the log starts at \(current.offsets.lowerBound)",
            hint:
              "remove no other server. If `cluster status` shows \(other) as INCOMPLETE, follow that alarm; otherwise verify again, and then replace \(other)"
          )
        }
      }
    }
  }

  /// Waits until the servers have applied all entries that one of them has now. Returns those that have not in time.
  private func lagging(among servers: Set<String>, _ client: DistlogClient) async throws -> Set<
    String
  > {
    var replicas = try await client.clusterStatus().replicas
    let (goal, deadline) = (
      replicas.map(\.appliedIndex).max() ?? 0, ContinuousClock.now + Self.maxWait
    )
    while true {
      let lagging = servers.subtracting(replicas.filter { $0.appliedIndex >= goal }.map(\.id))
      guard !lagging.isEmpty, .now < deadline else { return lagging }
      try await Task.sleep(for: .milliseconds(100))
      replicas = try await client.clusterStatus().replicas
    }
  }

  /// Nil if the log was deleted meanwhile.
  private func describe(_ log: String, _ client: DistlogClient) async throws -> LogDescription? {
    do {
      return try await client.describeLog(log)
    } catch  where error.reason == .logNotFound {
      return nil
    }
  }
}
