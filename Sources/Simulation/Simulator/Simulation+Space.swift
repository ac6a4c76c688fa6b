import ClusterProtocol
import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

extension PlanWriter {
  /// Disks fill within seconds. None ever grows, and the other program gives nothing back.
  mutating func space() {
    plan.conditions.largestRecord = 0
    plan.conditions.segmentBytes = 8 << (10 + random.below(3))
    plan.conditions.looksAfter = ms(100...400)
    plan.conditions.diskBytes = (0..<nodes).map { _ in
      Simulation.leastDiskBytes + (random.oneIn(3) ? 2 << 20 : random.below(200 << 10))
    }
    let hasOtherProgram = random.oneIn(2)
    while !isDone {
      wait(300...1_500)
      let short = ms(20...1_000)
      switch random.below(10) {
      case 0: add(.makeSpace(percent: random.oneIn(2) ? 0 : random.below(101)))
      case 1 where hasOtherProgram: add(.takeSpace(anyTarget(), more: random.below(2) << 16))
      case 2 where hasOtherProgram:
        for node in 0..<nodes { add(.takeSpace(.node(node), more: random.below(2) << 16)) }
      case 3: add(.crash(anyTarget(), power: random.oneIn(2), downFor: short))
      case 4: add(.ambush(at: trigger(), .crash(power: random.oneIn(2), downFor: short)))
      case 5: add(.transfer(to: anyNode()))
      case 7:
        let node = anyNode()
        add(.slowDisk(node, by: ms(10...80)))
        add(.slowDisk(node, by: 0), after: 3 * short)
      case 6:
        add(.isolate(anyTarget()))
        add(.heal, after: short)
      default:
        let kind: StateKind = StateKind.allCases[random.below(StateKind.allCases.count)]
        for step: UInt64 in 0...random.below(16 as UInt64) {
          add(.growState(kind), after: step * short / 16)
        }
      }
    }
  }
}

/// Finite disks, and the invariants of docs/disk-space.md. That only entries delete records is checked in all runs.
extension Simulation {
  static let fullBytes = 192 << 10
  /// The other program leaves this much of a disk: enough for the reserve and a few segments.
  static let leastDiskBytes = 360 << 10

  static var spaceMarks: FreeSpace {
    var marks = FreeSpace()
    marks.full = DiskMark(share: 1, maxBytes: UInt64(fullBytes))
    marks.low = DiskMark(share: 1, maxBytes: UInt64(fullBytes * 3 / 2))
    return marks
  }

  var hasFiniteDisks: Bool { plan.conditions.diskBytes != nil }
  /// Whether the other program has taken space.
  var hasLostSpace: Bool { nodes.contains { $0.disk.volume?.foreign ?? 0 > 0 } }

  /// Bytes for a record's value. Where disks have to fill, `RunLengthCodec` cannot compress them.
  func padding(_ count: Int) -> [UInt8] {
    guard hasFiniteDisks else { return Array(repeating: 0, count: count) }
    return (0..<count).map { UInt8(truncatingIfNeeded: $0) }
  }

  func limitDisks() {
    for (node, size) in zip(nodes, plan.conditions.diskBytes ?? []) {
      node.disk.volume = .init(size: size)
    }
  }

  func takeSpace(_ node: Int, more: Int) {
    let disk = nodes[node].disk
    guard var volume = disk.volume else { return }
    volume.appetite = min(volume.size - disk.used + more, volume.size - Self.leastDiskBytes)
    disk.volume = volume
  }

  /// - Parameter keepsOne: false to delete all named logs.
  mutating func makeSpace(percent: Int, keepsOne: Bool = true) {
    trim(percent: percent)
    let others: [String] =
      StateKind.logs + KeyedClients.logs + HoldClients.logs + [GuardClients.log]
    deleteLogs(keepsOne ? NamedClients.names.dropLast() : NamedClients.names + others)
  }

  mutating func deleteLogs(_ names: [String]) {
    for name in names {
      guard let leader, let replica = nodes[leader].replica, replica.latest.logs[name] != nil else {
        continue
      }
      let id = workload.newOperation(.moveStart)
      submit(.changeLog(LogRequest(name, .delete)), id: id, to: replica)
      endTurn(leader)
    }
  }

  // MARK: The leader's state

  mutating func askForState(_ node: Int, _ request: StateRequest, of other: NodeID) {
    let donor = number(other)
    var state: ReplicatedState?
    if id(donor) == other, nodes[donor].pausedUntil <= now, !network.isCut(from: donor, to: node),
      let replica = nodes[donor].replica
    {
      state = try? replica.disk.checkpointer.answer(
        request, applied: replica.applied.position.index)
    }
    queue.add(
      .stateAnswered(node: node, incarnation: nodes[node].incarnation, state),
      at: now + 1_000_000 + diskRandom.below(30_000_000 as UInt64))
  }

  mutating func learned(_ node: Int, _ incarnation: Int, _ state: ReplicatedState?) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.stateAnswered(node: node, incarnation: incarnation, state), node) { return }
    clock.set(now)
    nodes[node].learnedIndex = max(nodes[node].learnedIndex, state?.position.index ?? 0)
    carryOut(node, replica.learned(state, at: instant))
    endTurn(node)
  }

  // MARK: Checks

  /// Checks that entries leave the reserve of a majority alone, unless another program has taken space.
  mutating func checkAdmission() {
    guard hasFiniteDisks, nodes.allSatisfy({ $0.disk.volume?.foreign == 0 }) else { return }
    let overfilled = nodes.count { node in
      guard let engine = node.replica?.engine, let size = node.disk.volume?.size else {
        return false
      }
      return size - node.disk.used + Int(engine.reserve.bytes + engine.unwrittenBytes) < Self
        .fullBytes * 2 / 3
    }
    if 2 * overfilled > nodes.count {
      oracle.fail("entries have used the reserve of \(overfilled) nodes")
    }
  }

  /// Checks that a disk with space to spare has its reserve in files, where the other program cannot take it.
  mutating func checkReserve(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    checkStateIsCovered(node, replica)
    guard hasFiniteDisks, nodes[node].disk.space(of: replica.engine.folder).free > Self.fullBytes
    else { return }
    let bytes: Int = reserveBytes(node)
    if bytes < Self.fullBytes / 2 {
      oracle.fail("the reserve of n\(node + 1) has only \(bytes) bytes")
    }
  }

  /// The size of the packs, and of the segments that have entries.
  func storedBytes(_ replica: Replica<SimulatedDisk>) -> UInt64 {
    (replica.engine.packs.map(\.bytes) + replica.engine.segmentSizes.map(\.bytes)).reduce(0, +)
  }

  /// Checks that a packing run has not made the log larger, unless it has stored what another node or the bucket sent.
  mutating func checkGrowth(
    _ node: Int, _ replica: Replica<SimulatedDisk>, since before: UInt64, _ run: PackingRun
  ) {
    let engine = replica.engine
    // A pack stands beside its segment if an error has interrupted the step. A sweep may let a file grow.
    guard run.fetched == nil, sweeps == nil || replica.applied.erasures.lastSweep == 0,
      run.mayKeepSegments,
      !mayRot(node),
      engine.evictedThrough >= nodes[node].evicted,
      engine.lastPacked < engine.firstIndex, storedBytes(replica) > before
    else { return }
    oracle.fail(
      "cleaning has grown the log of n\(node + 1) from \(before) to \(storedBytes(replica)) bytes")
  }

  /// Checks progress: once an operator has deleted all records, writes resume and all nodes catch up.
  mutating func waitForSpace() {
    guard hasFiniteDisks else { return }
    var (time, good) = (max(now, options.duration), 0)
    let end = time + 8 * Plan.second
    while time < end, good < 4, oracle.breach == nil {
      let (acknowledged, committed) = (verdict.acknowledged, oracle.lastCommitted)
      makeSpace(percent: 100, keepsOne: false)
      time += Plan.second / 4
      run(until: time)
      let haveCaughtUp = nodes.allSatisfy { node in
        node.replica.map {
          $0.applied.position.index > committed && (try? $0.engine.checkPacksReadable()) != nil
        } ?? false
      }
      good = haveCaughtUp && verdict.acknowledged > acknowledged ? good + 1 : 0
    }
    guard good < 4 else { return }
    let states = nodes.map {
      "\($0.replica?.applied.position.index ?? 0) with room for \($0.replica?.room.records ?? 0)"
    }
    oracle.fail(
      "8 s of deleting have not freed the disks: the nodes are at entry \(states.joined(separator: ", "))"
    )
  }
}
