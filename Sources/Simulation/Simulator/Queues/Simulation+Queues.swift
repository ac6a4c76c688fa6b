import ClusterProtocol
import CommitLog
import LogState
import Maintenance
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// Connects `QueueClients` to the simulated cluster.
extension Simulation {
  mutating func useQueues() {
    queue.add(.queues, at: now + QueueClients.interval)
    clock.set(now)
    watchShortages()
    if let leader,
      max(nodes[leader].pausedUntil, nodes[leader].stalledUntil) > now || nodes[leader].slowness > 0
        || mayRot(leader)
        || nodes[leader].replica?.core.canPropose == false || mayLackSpace(leader, for: \.records)
    {
      noteTrouble(until: now + QueueClients.interval)
    }
    checkQueues()
    if let replica = leader.flatMap({ nodes[$0].replica }) {
      do { try queues?.backlog?.checkMargin(replica, at: now) } catch { oracle.fail("\(error)") }
    }
    let running: [Replica<SimulatedDisk>] = nodes.compactMap {
      $0.pausedUntil <= now ? $0.replica : nil
    }
    guard oracle.breach == nil, let (leader, calls) = queues?.step(at: now, nodes: running) else {
      return
    }
    let node: Int = number(leader.id)
    for call in calls where nodes[node].replica === leader {
      call.arrival?.hadRoom = hasRoomForCommands(node, leader)
      switch call.request.take() {
      case .append(let batch)?: carryOut(node, leader.append(batch, at: instant))
      case .command(let command)?:
        note("n\(node + 1) gets \(command)")
        submit(command, id: workload.newOperation(.queue(call)), to: leader)
      case nil: break
      }
      if named.random.oneIn(3) { endTurn(node) }
    }
    endTurn(node)
  }

  /// Whether a leader must take commands: the disks have the space, or it says so itself. Its word can only withdraw an excuse.
  private func hasRoomForCommands(_ node: Int, _ leader: Replica<SimulatedDisk>) -> Bool {
    !mayLackSpace(node, for: \.commands)
      || leader.takesCommands && leader.answer(to: SpaceRequest(.advance, state: 1)) == .now
  }

  mutating func answered(_ call: QueueCall, _ outcome: CommandOutcome) {
    note(
      "answer to \(call.work.map { "\($0.name), call \($0.call)" } ?? "the operator"): \(outcome)")
    call.resolved(outcome)
  }

  /// Until then, a leader may leave jobs waiting.
  mutating func noteTrouble(until time: UInt64) {
    if let known = queues?.troubledUntil { queues?.troubledUntil = max(known, time) }
  }

  private mutating func checkQueues() {
    guard var clients = queues.take() else { return }
    let first: UInt64 = clients.checker.index + 1
    do { try clients.check(oracle, at: now) } catch { oracle.fail("\(error)") }
    for index in first..<clients.checker.index + 1 where options.trace != nil {
      for change in oracle.entry(index).logs.queues { note("entry \(index): \(change)") }
    }
    clients.count(in: &verdict)
    queues = clients
  }

  /// Reads the unfinished jobs and their notes on a node.
  mutating func readQueues(_ node: Int, mustBeComplete: Bool) {
    guard let replica = nodes[node].replica, var checker = queues?.checker, let clients = queues
    else { return }
    do {
      try checker.follow(oracle, clients.archive, clients.book)
      try checker.read(on: replica)
    } catch CommitLogError.incomplete where mustBeComplete {
      oracle.fail("n\(node + 1) cannot read its queues at the end of the run")
    } catch let error as CommitLogError {
      failedToRead(node, error)
    } catch {
      oracle.fail("n\(node + 1): \(error)")
    }
  }

  // MARK: The end of a run

  /// Extends a run until the due jobs and their notes are gone. Full disks stay full, unless another program has taken from their
  /// reserve, or other clients' state has taken the share of commands.
  mutating func waitForQueues() {
    do {
      while oracle.breach == nil, try queues?.finish(at: now) == false {
        if leader == nil, needsAcceptedLoss { return }
        if hasLostSpace || hasStateStoppedCommands { makeSpace(percent: 100, keepsOne: false) }
        run(until: now + Plan.second / 4)
      }
    } catch {
      return oracle.fail("\(error)")
    }
    waitForCleaning()
  }

  /// Deletes all other records. The leader's disk must then have little more than the backlog, however old that is.
  private mutating func waitForCleaning() {
    guard draws.choice("final cleaning", among: [true, false]) || verdict.profile == .drain,
      let models = queues?.checker.queues.values
    else {
      return
    }
    let backlog: UInt64 = models.flatMap(\.jobs.values).reduce(0) { $0 + $1.stored.bytes }
    let most: UInt64 = 2 * backlog + 4 * UInt64(plan.conditions.segmentBytes)
    let end: UInt64 = now + 10 * Plan.second
    while oracle.breach == nil, let bytes = leader.flatMap({ nodes[$0].replica }).map(storedBytes),
      bytes > most
    {
      guard now < end else {
        return oracle.fail("queues: the leader keeps \(bytes) bytes for a backlog of \(backlog)")
      }
      makeSpace(percent: 100, keepsOne: false)
      run(until: now + Plan.second / 4)
    }
  }
}
