import ClusterProtocol
import CommitLog
import GroupCoordinator
import Dispatch
import GroupOperations
import LocalServer
import Replication
import LogOperations
import Testing

@testable import ReplicaRunner

struct KafkaGroupOperationsTests {
  @Test(.timeLimit(.minutes(2)))
  func `a member's heartbeat does not wait behind other commands`() async throws {
    let server = try await TestServer(features: groupFeatures)
    let (groups, runner) = (server.core.kafkaGroups, server.group.runner)
    var (member, range) = (KafkaMemberState(), KafkaMemberProtocol())
    range.name = "range"
    (member.id, member.protocols) = ("a", [range])
    (member.sessionMs, member.rebalanceMs) = (3_600_000, 3_600_000)
    _ = try await groups.run(
      .join(KafkaJoin(member, protocolType: "consumer")), in: "g", by: TestServer.root)
    let gate = DispatchSemaphore(value: 0)
    runner.maintenanceThread.run { gate.wait() }
    try await withThrowingTaskGroup(of: Void.self) { blocked in
      defer { gate.signal() }
      for _ in 0..<PendingRequests.maxRunning {
        blocked.addTask { _ = await runner.applyLogStart() }
      }
      while try await server.onLoop({ runner.requests.runningCount }) < PendingRequests.maxRunning {
        try await Task.sleep(for: .milliseconds(5))
      }
      let outcome = try await groups.run(
        .heartbeat, in: "g", as: KafkaMemberClaim("a", generation: 1), by: TestServer.root)
      #expect(outcome == .done)
    }
    try await server.stop()
  }
}
