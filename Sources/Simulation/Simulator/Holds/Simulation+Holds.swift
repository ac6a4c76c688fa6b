import ClusterProtocol
import CommitLog
import LogState
import Raft
import Replication
import SimulatedDisk

extension PlanWriter {
  /// An idle cursor fills all disks. Or it fills those of a minority, and then another server fails again and again.
  mutating func holds() {
    (plan.conditions.largestRecord, plan.conditions.retentionBytes) = (0, 32 << 10)
    plan.conditions.segmentBytes = 8 << (10 + random.below(3))
    plan.conditions.looksAfter = ms(100...400)
    let fillsAll: Bool = random.oneIn(2)
    plan.conditions.diskBytes = (0..<nodes).map { node in
      fillsAll
        ? (700 << 10) + random.below(200 << 10)
        : node < nodes / 2 ? Simulation.leastDiskBytes : 64 << 20
    }
    wait(500...2_500)
    add(.transfer(to: anyNode()))
    while !isDone {
      wait(fillsAll ? 1_000...4_000 : 5_000...7_000)
      let (node, short): (Target, UInt64) = (anyNode(), ms(20...1_000))
      switch fillsAll ? random.below(3) : 3 {
      case 0: add(.transfer(to: node))
      case 1: add(.crash(node, power: random.oneIn(2), downFor: short))
      case 2:
        add(.slowDisk(node, by: ms(10...80)))
        add(.slowDisk(node, by: 0), after: short)
      default: add(.crash(.node(nodes - 1), power: false, downFor: ms(3_000...5_000)))
      }
    }
  }
}

/// Connects `HoldClients` to the simulated cluster, and checks that nothing relies on a server that cannot catch up (rule 39).
extension Simulation {
  /// Time in nanoseconds in which a leader must have noticed a change of another server.
  private static let noticeTime: UInt64 = 3 * Plan.second / 2

  mutating func useHolds() {
    queue.add(.holds, at: now + HoldClients.interval)
    guard let clients = holds else { return }
    clock.set(now)
    let scarce: Int = nodes.count { ($0.disk.volume?.size ?? .max) - $0.disk.used < Self.fullBytes }
    if 2 * scarce > nodes.count { clients.lastScarce = now }
    do {
      judged("holdEnded", try clients.follow(oracle))
    } catch {
      return oracle.fail("holds: \(error)")
    }
    if exchange(&clients.wasRefused, with: false), clients.lastScarce == now,
      clients.idleRecords * HoldClients.recordBytes > Self.fullBytes,
      nodes.allSatisfy({ $0.isUp && now > $0.began + Self.noticeTime })
    {
      return oracle.fail(
        "holds: too late: a write is refused, while an idle cursor keeps \(clients.idleRecords) records"
      )
    }
    guard !isHealed, let node = leader, let replica = nodes[node].replica else { return }
    checkReliance(of: node, replica, clients)
    send(
      clients.step(replica.applied, value: padding(HoldClients.recordBytes)), to: node, replica)
  }

  private mutating func judged(_ outcome: String, _ times: Int = 1) {
    verdict.count(outcome, times)
    verdict.count("holds judged", times)
  }

  /// Asks a leader for what only a full follower could commit. It must refuse at once.
  private mutating func checkReliance(
    of node: Int, _ leader: Replica<SimulatedDisk>, _ clients: HoldClients
  ) {
    let stuck: [Int] = others(node).filter { other in
      guard let replica = nodes[other].replica, let unused = unusedBytes(other),
        unused < Self.fullBytes, unused + reserveBytes(other) < Self.fullBytes
      else { return false }
      return leader.engine.bytes(after: replica.core.log.lastIndex) ?? .max > Self.fullBytes
    }
    let down: [Int] = others(node).filter { !nodes[$0].isUp }
    if case let all = [node] + stuck + down, all != clients.shortage.nodes {
      clients.shortage = (all, now)
    }
    let able: [Int] = others(node).filter { !stuck.contains($0) && !down.contains($0) }
    guard !stuck.isEmpty, able.count <= nodes.count / 2, leader.answeredAhead == nil,
      now > clients.shortage.since + Self.noticeTime
    else { return }
    if able.count == nodes.count / 2 {
      guard down.isEmpty else { return }
      ask(for: .remove(.node(able[0])), of: node)
      judged("removalRefused")
      guard leader.latest.members.count < nodes.count else { return }
      return oracle.fail("holds: relies on a full server: n\(able[0] + 1) is removed")
    }
    let (id, last): (UInt64, UInt64) = (
      workload.newOperation(.moveStart), leader.core.log.lastIndex
    )
    submit(.changeLog(LogRequest(HoldClients.idle, .delete)), id: id, to: leader)
    endTurn(node)
    judged("deletionRefused")
    guard workload.operations[id] != nil || leader.core.log.lastIndex > last else { return }
    oracle.fail("holds: relies on a full server: a deletion waits for n\(stuck[0] + 1)")
  }
}
