import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogState
import Raft
import Replication
import TestReplicas
import Testing

@testable import TransactionCoordinator

/// A transaction times out while the leader cannot write its abort.
@Suite struct TransactionTimerTests {
  @Test func `a leader's timer does not spin while no majority has space`() throws {
    let (cluster, leader) = try Group.withLogs(3)
    let full: Int = leader % 3 + 1
    let failed: Int = full % 3 + 1
    var head: TransactionChange? { cluster[leader].applied.transactions["t"]?.head }
    cluster.runsRetention = true
    cluster.limit(full, room: -60_000)
    cluster.run(milliseconds: 200)
    for _ in 0..<40 { cluster.append(to: ["gone"]) }
    let connection = ConnectionStamp(term: cluster[leader].applied.tail.lastTerm)
    for action: TransactionRequest.Action in [.initialize(timeoutMs: 5_000), .addLogs(["kept"])] {
      cluster.awaitOutcome(
        of: .coordinated(
          TransactionRequest("t", subject: "s", as: head?.claim, on: connection, action)))
    }
    let open: TransactionChange = try #require(head)
    cluster.cutPower(failed)
    cluster.run(milliseconds: 8_000)
    try #require(cluster.leader == leader && cluster[leader].spaceShortage != nil && head == open)
    #expect(cluster[leader].deadline > cluster.now)
    try cluster.start(failed)
    cluster.run(milliseconds: 3_000)
    #expect(head?.claim.epoch == open.claim.epoch + 1, "the timeout has fenced the producer")
  }
}
