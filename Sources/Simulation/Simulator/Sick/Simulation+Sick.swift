import Replication
import Raft
import SimulatedDisk

/// An operator's removal of a voter, which waits for its `WriteTest`.
struct PendingRemoval {
  let leader: Int
  let incarnation: Int
  let removed: Int
  let test: WriteTest
  /// For each node at the start of the test: its process, and until when it is unable to count in a majority.
  let before: [(incarnation: Int, unableUntil: UInt64)]
}

/// Stops servers as SIGTERM does, and checks that no decision relies on one that is unfit (rules 60 and 61).
extension Simulation {
  /// The time in which a leader must have heard that a server stops.
  private static let notice: UInt64 = 200_000_000

  mutating func beginToStop(_ node: Int, takes time: UInt64, downFor: UInt64) {
    guard let replica = nodes[node].replica, nodes[node].stoppingSince == nil else { return }
    nodes[node].stoppingSince = now
    queue.add(
      .crash(node: node, incarnation: nodes[node].incarnation, downFor: downFor), at: now + time)
    carryOut(node, replica.retire(at: instant))
    endTurn(node)
  }

  mutating func checkCampaign(of node: Int) {
    guard nodes[node].stoppingSince != nil, let core = nodes[node].replica?.core,
      core.role == .preCandidate || core.role == .candidate, core.membership.voters != [core.id]
    else { return }
    oracle.fail("n\(node + 1) campaigns, although it is stopping")
  }

  /// Call when `node` sends TimeoutNow.
  mutating func checkHandOver(from node: Int, to successor: Int) {
    if nodes[successor].isUp, let since = nodes[successor].stoppingSince, now - since > Self.notice
    {
      oracle.fail("n\(node + 1) hands over to n\(successor + 1), which is stopping")
    }
    guard let replica = nodes[node].replica, replica.core.isHandingOver,
      case let last = replica.core.log.last, last.index > replica.core.commit
    else { return }
    oracle.fail("n\(node + 1) hands over, and leaves the outcome of entry \(last.index) unknown")
  }

  mutating func beginRemoval(of removed: Int) {
    guard let leader, let replica = nodes[leader].replica else { return }
    let (test, effects) = replica.beginWriteTest(at: instant)
    if case .success(let test) = test {
      let before: [(Int, UInt64)] = nodes.map {
        ($0.incarnation, !$0.isUp || $0.stoppingSince != nil ? .max : $0.stalledUntil)
      }
      let removal = PendingRemoval(
        leader: leader, incarnation: nodes[leader].incarnation, removed: removed, test: test,
        before: before)
      queue.add(.removal(removal), at: now + 10_000_000)
    }
    carryOut(leader, effects)
    endTurn(leader)
  }

  mutating func continueRemoval(_ removal: PendingRemoval) {
    guard !isHealed, nodes[removal.leader].incarnation == removal.incarnation,
      let replica = nodes[removal.leader].replica
    else { return }
    let old: Membership = replica.core.membership
    let others: Set<NodeID> = Set(old.voters).subtracting([replica.id, id(removal.removed)])
    guard let passed = replica.result(of: removal.test, among: others, at: instant) else {
      return queue.add(.removal(removal), at: now + 10_000_000)
    }
    let change: MembershipChange = .remove(
      name: "n\(removal.removed + 1)", responding: passed, evenLeader: true)
    carryOut(
      removal.leader,
      replica.request(.changeMembers(change), id: workload.newOperation(.change), at: instant))
    verdict.count("removals judged")
    let left: Membership = replica.core.membership
    let unable: Int = left.voters.map(number).count {
      removal.before[$0].incarnation == nodes[$0].incarnation
        && removal.before[$0].unableUntil > now
    }
    if left.voters != old.voters, left.voters.count - unable < left.quorum {
      oracle.fail(
        "n\(removal.leader + 1) removes n\(removal.removed + 1), although \(unable) of the \(left.voters.count) other voters hang, stop or are down"
      )
    }
    endTurn(removal.leader)
  }
}
