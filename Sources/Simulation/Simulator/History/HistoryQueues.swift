import CommitLog
import LogState
import Maintenance
import Raft
import Replication
import SimulatedDisk

/// Connects `QueueClients` to a `HistoryCluster`. After a restore the checker goes back, and the workers do not.
struct HistoryQueues {
  private var clients: QueueClients
  /// Has the entries of the current history.
  private var oracle = Oracle(initialMembers: [])

  init(_ draws: Draws, on cluster: HistoryCluster) {
    clients = QueueClients(draws)
    (cluster.archive, cluster.queueLimits) = (clients.archive, QueueClients.limits(draws))
  }

  func count(in verdict: inout Simulation.Verdict) { clients.count(in: &verdict) }

  mutating func goBack(to saved: HistoryQueues) {
    (clients.checker, oracle) = (saved.clients.checker, saved.oracle)
    clients.dropCalls()
  }

  mutating func act(on cluster: HistoryCluster) throws {
    try check(cluster)
    guard let (leader, calls) = clients.step(at: cluster.now, nodes: cluster.nodes) else { return }
    for call in calls {
      switch call.request.take() {
      case .append(let batch)?: cluster.submit(batch, to: leader)
      case .command(let command)?: cluster.submit(command, to: leader, then: call.resolved)
      case nil: break
      }
    }
    try check(cluster)
  }

  /// Goes on without faults until the due jobs and their notes are gone.
  mutating func finish(on cluster: HistoryCluster) throws {
    while try !clients.finish(at: cluster.now) {
      try act(on: cluster)
      cluster.tick()
    }
    try checkRecords(cluster)
  }

  mutating func checkRecords(_ cluster: HistoryCluster) throws {
    try check(cluster)
    try clients.checker.read(on: cluster.leader())
  }

  private mutating func check(_ cluster: HistoryCluster) throws {
    try oracle.follow(cluster)
    try clients.check(oracle, at: cluster.now)
  }
}
