import CommitLog
import LogState
import Raft
import Replication
import SimulatedDisk

/// Connects `GuardClients` to a `HistoryCluster`. After a restore the model goes back. The clients keep their guards and ids,
/// and the servers find the index files of the abandoned history.
struct HistoryGuards {
  private let clients: GuardClients
  private let indexes: [SimulatedIndexes]
  private var model: GuardModel = GuardModel()
  /// Has the entries of the current history.
  private var oracle: Oracle = Oracle(initialMembers: [])
  private var restores: Int = 0

  init(_ draws: Draws, nodes: Int, on cluster: HistoryCluster) {
    clients = GuardClients(draws)
    indexes = (0..<UInt64(nodes)).map { SimulatedIndexes(seed: draws.seed &* 16 &+ $0) }
    cluster.archive = clients.archive
  }

  var counts: [String: Int] { clients.counts }

  mutating func goBack(to saved: HistoryGuards) {
    (clients.model, clients.attempts, oracle) = (saved.model, [], saved.oracle)
    restores += 1
  }

  mutating func act(on cluster: HistoryCluster) throws {
    let leader: HistoryCluster.Node = try cluster.leader()
    guard leader.applied.featureLevel >= FeatureLevel.version2 else { return }
    for earlier in try check(cluster) + [nil, nil] {
      let node: Int = clients.writers.random.below(cluster.nodes.count)
      let batch: AppendBatch? = try clients.receive(
        earlier, on: node, cluster.nodes[node], indexes[node], incarnation: restores)
      if let batch { cluster.submit(batch, to: leader) }
    }
    for request in clients.writers.step(leader.latest, term: leader.core.hard.term, clients.model) {
      switch request {
      case .append(let batch): cluster.submit(batch, to: leader)
      case .command(let command, _):
        oracle.noteRequested(command)
        _ = try cluster.request(command)
      }
    }
    try oracle.follow(cluster)
    try clients.model.follow(
      oracle, in: leader.applied.histories.current, clients.archive, clients.writers.writes)
    model = clients.model
  }

  private mutating func check(_ cluster: HistoryCluster) throws -> [GuardedWrite.Attempt] {
    try oracle.follow(cluster)
    return try clients.check(oracle, in: cluster.leader().applied.histories.current)
  }
}
