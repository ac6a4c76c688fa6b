import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

/// Connects `KeyedClients` to the simulated cluster, and runs the leaders' compaction steps.
extension Simulation {
  mutating func startKeyedLogs() {
    guard verdict.profile.hasKeyedLogs else { return }
    var clients = KeyedClients(draws)
    clients.model.checksHolds = !hasFiniteDisks
    keyed = clients
    queue.add(.keyedLogs, at: Plan.second / 2)
    if draws.has(.sweeps) { sweeps = SweepChecker(seed: options.seed) }
  }

  /// Short steps, so that faults hit within passes. In some runs, the keys do not fit into one pass.
  var compactionSettings: CompactionSettings {
    var settings: CompactionSettings = CompactionSettings()
    settings.stepRecords = 10 + draws.number("records of a compaction step", below: 7) * 15
    (settings.quietTime, settings.interval) = (Plan.second / 5, Plan.second)
    if draws.has(.smallKeyIndex) { settings.keyIndexBytes = 4 << 10 }
    return settings
  }

  mutating func useKeyedLogs() {
    queue.add(.keyedLogs, at: now + KeyedClients.interval)
    clock.set(now)
    let running: [Int] = nodes.indices.filter { nodes[$0].isUp && nodes[$0].pausedUntil <= now }
    guard !running.isEmpty else { return }
    let (reading, leaders): (Int, [Int]) = (
      running[named.random.below(running.count)], running.filter(isLeader)
    )
    readSomeKeys(reading)
    readHistory(reading)
    useSweeps(running)
    guard !leaders.isEmpty, case let node = leaders[named.random.below(leaders.count)],
      let leader = nodes[node].replica
    else { return }
    send(
      keyed?.step(leader.latest, applied: leader.applied, hasFaults: !isHealed) ?? [], to: node,
      leader)
  }

  // MARK: The compactor's thread

  mutating func compact(_ node: Int, _ incarnation: Int, _ run: CompactionRun) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.compact(node: node, incarnation: incarnation, run), node) { return }
    clock.set(now)
    addCompactionEvent(
      .compacted(node: node, incarnation: incarnation, replica.disk.maintenance.compact(run)))
  }

  mutating func addCompactionEvent(_ event: EventQueue.Event) {
    let most: UInt64 = diskRandom.oneIn(30) && !isHealed ? 200_000_000 : 2_000_000
    queue.add(event, at: now + 10_000 + diskRandom.below(most))
  }

  mutating func compacted(_ node: Int, _ incarnation: Int, _ result: CompactionResult) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.compacted(node: node, incarnation: incarnation, result), node) { return }
    clock.set(now)
    note("n\(node + 1) compacts: \(result)")
    carryOut(node, replica.finish(.compaction(result), at: instant))
    // Packing then runs while the removals are not committed.
    if diskRandom.oneIn(4) { nodes[node].replica?.packSoon() }
    endTurn(node)
  }

  // MARK: Checks

  /// Runs a check of a node's records, with a model that has all committed entries.
  mutating func checkKeys(
    _ node: Int, _ what: String = "", mustBeComplete: Bool = false,
    _ body: (inout KeyedClients) throws -> Void
  ) {
    guard var clients = keyed.take() else { return }
    defer { (keyed, verdict.removedRecords) = (clients, clients.model.removedRecords) }
    do { try clients.model.follow(oracle) } catch { return oracle.fail("compaction: \(error)") }
    do {
      try body(&clients)
    } catch {
      switch error as? CommitLogError {
      case .incomplete? where !mustBeComplete: break
      case .remote? where isStoreFailure(error): break
      case .corrupt? where mayRot(node):
        if what.isEmpty, let damage = error as? CommitLogError { foundDamage(node, damage) }
      default: oracle.fail("compaction, \(what)n\(node + 1): \(error)")
      }
    }
  }

  private mutating func keyedReader(_ node: Int, keepsState: Bool) -> KeyedReader? {
    guard keyed != nil, let replica = nodes[node].replica else { return nil }
    let known: KeyedReader? = nodes[node].keyedReader
    let reader: KeyedReader =
      known
      ?? KeyedReader(replica.engine, replica.applied.logs, known: 0...0)
    reader.follow(replica, keepsState: keepsState && known != nil)
    nodes[node].keyedReader = reader
    return reader
  }

  /// In every third second, readers keep their state.
  private mutating func readSomeKeys(_ node: Int) {
    guard let reader = keyedReader(node, keepsState: now / Plan.second % 3 == 2),
      case let logs = reader.logs, !logs.isEmpty, let replica = nodes[node].replica
    else { return }
    let indexes: SimulatedIndexes = indexes(of: node)
    checkKeys(node) { [incarnation = nodes[node].incarnation] clients in
      let (log, model): (NamedLog, KeyedModel) = (
        logs[clients.random.below(logs.count)], clients.model
      )
      try model[log].check(log, asOf: reader.known.lowerBound)
      try reader.readSome(of: log, model[log], &clients.random)
      guard !reader.isOvertaken(model) else { return }
      try clients.consumer.read(on: reader, model, &clients.random)
      guard reader.known.count == 1 else { return }
      switch clients.random.below(30) {
      case 0: try clients.consumer.begin(on: reader, model, &clients.random)
      case 1..<6: try clients.consumer.checkOffsets(on: reader, model)
      case 6..<12: try reader.search(log, model[log], &clients.random)
      case 12..<18:
        guard let lookups = try indexes.lookups(on: replica, incarnation: incarnation) else {
          break
        }
        try reader.lookUp(in: log, model[log], lookups)
      default: break
      }
    }
  }

  mutating func indexes(of node: Int) -> SimulatedIndexes {
    let indexes: SimulatedIndexes =
      nodes[node].indexes ?? SimulatedIndexes(seed: options.seed &* 16 &+ UInt64(node))
    nodes[node].indexes = indexes
    return indexes
  }

  private mutating func readHistory(_ node: Int) {
    guard draws.has(.keyHistories), let replica = nodes[node].replica else { return }
    let indexes: SimulatedIndexes = indexes(of: node)
    var isCompared: Bool = false
    checkKeys(node) { [incarnation = nodes[node].incarnation] in
      isCompared = try indexes.step(replica, incarnation: incarnation, $0.model)
    }
    if isCompared { verdict.count("histories of keys") }
  }

  mutating func readKeyedLogs(_ node: Int, mustBeComplete: Bool) {
    guard let reader = keyedReader(node, keepsState: false) else { return }
    checkKeys(node, mustBeComplete: mustBeComplete) { try reader.readAll($0.model) }
  }

  mutating func checkKeys(restored engine: LogEngine<SimulatedDisk>, from node: Int) {
    guard let state = nodes[node].replica?.applied, case let index = state.position.index,
      engine.tail.nextIndex == index + 1,
      // Without a state and packs, a backup begins with the default log's start. No server makes one if it has named logs.
      engine.firstIndex == nodes[node].replica?.engine.firstIndex
    else { return }
    checkKeys(node, "a backup of ", mustBeComplete: true) {
      try KeyedReader(engine, state.logs, known: index...index).readAll($0.model)
    }
  }

  /// Runs `recover` on a copy of a node's disk. Its packs may lack records whose removal is not in its log.
  mutating func checkKeys(afterRecoveryOf node: Int) {
    guard keyed != nil, !mayRot(node) else { return }
    let (disk, settings): (SimulatedDisk, ReplicaSettings) = (
      nodes[node].disk.afterPowerCut(.all, &diskRandom), self.settings(node)
    )
    disk.volume = nil
    let identity: LogIdentity = settings.log.newIdentity()
    let cluster: InitialCluster = InitialCluster(
      clusterID: "\(identity.clusterID)", logID: "\(identity.logInstanceID)", time: 0,
      members: initialMembers().map {
        Member($0.id, name: $0.name, address: "\($0.name):1", isLearner: false)
      })
    checkKeys(node, "the recovered ") { [watcher, instant] clients in
      try BootstrapFile(in: "/data", disk: disk).write(
        BootstrapState(.member, identity.storageID, cluster))
      let recovery: ClusterRecovery<SimulatedDisk> = try ClusterRecovery(
        "/data", disk: disk, options: settings.log)
      let last: LogPosition = recovery.lastEntry
      guard watcher.oracle.hasCommitted(last.index, term: last.term), recovery.refusal == nil else {
        return
      }
      _ = try recovery.run()
      try recovery.close()
      let replica: Replica<SimulatedDisk> = try Replica(
        "/data", disk: disk.afterPowerCut(.all, &clients.random), settings: settings,
        initialMembers: cluster.members, isNew: false, random: SeededRandom(seed: 0), at: instant)
      replica.engine.noteCommitted(replica.latest.position.index)
      let reader: KeyedReader = KeyedReader(
        replica.engine, replica.latest.logs, known: last.index...clients.model.index)
      let model: KeyedModel = clients.model.abortingOpen(asOf: last.index)
      // Without packs there are no holes. What was deleted after a snapshot's entry is reported as lost.
      if replica.engine.lastPacked == 0, reader.isOvertaken(model) {
        return try reader.readAll(model)
      }
      try reader.readAll(model.withDeletionsAsRemovals)
    }
  }

  /// Extends a run until each key has at most one record, and no tombstone but a log's last record. Full disks stay full, unless another program
  /// has taken from their reserve, or other clients' state has taken the margins.
  mutating func waitForCompaction() {
    let end: UInt64 = now + 20 * Plan.second
    while oracle.breach == nil, let obsolete = keyed?.model.obsolete {
      if leader == nil, needsAcceptedLoss { return }
      guard now < end else {
        return oracle.fail("compaction: no progress without faults: \(obsolete) stays")
      }
      if hasLostSpace { makeSpace(percent: 100, keepsOne: false) }
      if now + 10 * Plan.second > end, hasStateStoppedCommands { deleteLogs(StateKind.logs) }
      run(until: now + Plan.second / 4)
    }
  }
}
