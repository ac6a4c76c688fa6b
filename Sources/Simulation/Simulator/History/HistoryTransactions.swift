import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

/// Connects `TransactionClients` to a `HistoryCluster`. After a restore the models go back, and the producers do not.
struct HistoryTransactions {
  private var clients: TransactionClients
  private var keyed: KeyedClients
  /// Has the entries of the current history.
  private var oracle: Oracle = Oracle(initialMembers: [])

  init(_ draws: Draws) {
    clients = TransactionClients(seed: draws.seed)
    keyed = KeyedClients(draws)
  }

  var commits: Int { clients.checker.commits }

  mutating func goBack(to saved: HistoryTransactions) {
    (clients.checker, keyed.model, oracle) = (
      saved.clients.checker, saved.keyed.model, saved.oracle
    )
  }

  mutating func act(on cluster: HistoryCluster) throws {
    let leader: HistoryCluster.Node = try cluster.leader()
    try check(cluster)
    for request in keyed.step(leader.latest, applied: leader.applied, hasFaults: true) {
      guard case .command(let command, _) = request, case .changeLog = command else { continue }
      oracle.noteRequested(command)
      _ = try cluster.request(command)
    }
    for call in clients.step([leader], hasFaults: true, at: cluster.now) {
      switch call.request(keyed.model) {
      case .append(let batch): try cluster.submit(batch, to: leader) { call.answer != nil }
      case .command(let command, _):
        if let outcome = try cluster.request(command) { call.resolved(outcome) }
      }
    }
    try check(cluster)
  }

  /// Reads all records of the leader.
  mutating func checkRecords(_ cluster: HistoryCluster) throws {
    try check(cluster)
    try keyed.model.follow(oracle)
    let (leader, index): (HistoryCluster.Node, UInt64) = (
      try cluster.leader(), oracle.lastCommitted
    )
    let reader: KeyedReader = KeyedReader(leader.engine, leader.applied.logs, known: index...index)
    for log in reader.logs { try keyed.model[log].check(log, asOf: index) }
    try reader.readAll(keyed.model)
  }

  private mutating func check(_ cluster: HistoryCluster) throws {
    try oracle.follow(cluster)
    try clients.check(oracle, cluster.nodes)
  }
}

extension Oracle {
  /// Takes the entries that the leader has applied since the last call.
  mutating func follow(_ cluster: HistoryCluster) throws {
    let leader: HistoryCluster.Node = try cluster.leader()
    let (first, last): (UInt64, UInt64) = (lastCommitted + 1, leader.applied.position.index)
    now = cluster.now
    if first <= last {
      try leader.engine.entries(from: first, through: last) { entry in
        noteAppended(0, entry, behind: nil)
        noteApplied(0, entry, in: entry.header.term)
      }
    }
    if let breach { throw Breach(breach) }
  }
}
