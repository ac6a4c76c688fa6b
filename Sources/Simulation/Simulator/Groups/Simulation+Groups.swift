import ClusterProtocol
import CommitLog
import Replication
import Raft

/// Connects `GroupClients` to the simulated cluster.
extension Simulation {
  mutating func useGroup() {
    queue.add(.group, at: now + GroupClients.interval)
    clock.set(now)
    let running = nodes.compactMap { $0.pausedUntil <= now ? $0.replica : nil }
    group?.check(through: watcher.oracle.lastCommitted, on: running) { [watcher] index in
      let kind = FrameKind(rawValue: watcher.oracle.committed[Int(index - 1)].kind)
      return GroupChecker.Entry(
        changes: LogChanges(of: kind, watcher.oracle.bodies[index] ?? []),
        parts: watcher.oracle.parts[index] ?? [])
    }
    verdict.groupOutputs = group?.checker.outputs ?? 0
    if let breach = group?.checker.breach { return oracle.fail(breach) }
    guard let (leader, requests) = group?.step(at: now, nodes: running) else { return }
    let node = number(leader.id)
    for request in requests where nodes[node].replica === leader {
      switch request {
      case .append(let batch): carryOut(node, leader.append(batch, at: instant))
      case .command(let command, let message):
        note("n\(node + 1) gets \(command)")
        oracle.noteRequested(command)
        let id = workload.newOperation(message.map { .group($0) } ?? .moveStart)
        submit(command, id: id, to: leader)
      }
    }
    endTurn(node)
  }

  /// Extends a run until the group has handled all orders.
  mutating func waitForGroup() {
    let last = oracle.lastCommitted
    while oracle.breach == nil, group?.finish(through: last, at: now) == false {
      if leader == nil, needsAcceptedLoss { return }
      if hasFiniteDisks { makeSpace(percent: 100, keepsOne: false) }
      run(until: now + Plan.second / 4)
    }
    if let breach = group?.checker.breach { oracle.fail(breach) }
  }
}
