import ClusterProtocol
import Raft
import Replication
import SimulatedDisk

/// Measures for how long the healthy voters (up, connected and without faults) have committed nothing.
struct ProgressWatch {
  /// The healthy voters at the last check; empty if they could not be expected to elect a leader.
  var healthy: [Int] = []
  var committed: UInt64 = 0
  var since: UInt64 = 0
}

/// Checks liveness: a healthy majority must commit new entries, whatever fails on the other nodes.
extension Simulation {
  static let progressInterval: UInt64 = 250_000_000
  /// Maximum time without a commit, in election timeouts. Five failed elections in a row are practically impossible.
  private static let maxTimeoutsWithoutCommit: UInt64 = 5
  /// Minimum width of the range of election timeouts for this check. In a narrower one, votes may be split repeatedly.
  private static let minNanosecondsBetweenElections: UInt64 = 100_000_000

  mutating func checkProgress() {
    queue.add(.progressCheck, at: now + Simulation.progressInterval)
    watchShortages()
    checkAdmission()
    continueTrial()
    let healthy = healthyMajority ?? []
    if healthy.isEmpty || healthy != progress.healthy || oracle.lastCommitted > progress.committed {
      progress = ProgressWatch(healthy: healthy, committed: oracle.lastCommitted, since: now)
      return
    }
    let timeout = plan.conditions.electionTimeout
    guard timeout.upperBound - timeout.lowerBound >= Simulation.minNanosecondsBetweenElections,
      now - progress.since > Simulation.maxTimeoutsWithoutCommit * timeout.upperBound
    else { return }
    let names = healthy.map { "n\($0 + 1)" }.joined(separator: ", ")
    oracle.fail(
      "\(names) are a healthy majority, but have committed nothing for \((now - progress.since) / 1_000_000) ms"
    )
  }

  /// The healthy voters if they must make progress, otherwise nil. They are a majority, reach each other and no other
  /// running voter, and can prove that they have all acknowledged entries.
  private var healthyMajority: [Int]? {
    guard network.isSound else { return nil }
    let members = oracle.state(at: oracle.lastCommitted).members
    let membership = MembersEntry(members).membership
    let healthy = membership.voters.map(number).filter(isHealthy)
    guard healthy.count >= membership.quorum else { return nil }
    for node in healthy {
      // No membership change may be in progress. A node that was down may still use an older membership.
      guard let core = nodes[node].replica?.core,
        core.membership == membership || core.membershipIndex <= core.commit
      else { return nil }
      for other in membership.voters.map(number) where other != node {
        let cuts = [
          network.isCut(from: node, to: other), network.isCut(from: other, to: node),
        ]
        let isStopped = !nodes[other].isUp || nodes[other].pausedUntil > now
        guard healthy.contains(other) ? cuts == [false, false] : isStopped || cuts == [true, true]
        else { return nil }
      }
    }
    return canElect(healthy, quorum: membership.quorum) ? healthy : nil
  }

  private func isHealthy(_ node: Int) -> Bool {
    guard nodes[node].isUp, !nodes[node].hasFailedDisk,
      !nodes[node].diskWork.contains(where: \.installsSnapshot)
    else { return false }
    return nodes[node].pausedUntil <= now && nodes[node].slowness == 0
      && nodes[node].stalledUntil <= now && nodes[node].stoppingSince == nil
      && nodes[node].disk.faults.capacity == nil && nodes[node].shortages.records <= now
      && nodes[node].disk.faults.failingCall == nil
  }

  // MARK: Doubt

  /// Records the term of a node whose log may have lost its end before this start, so that the node is in doubt. Doubt excuses
  /// a lack of progress, so it must have a cause.
  mutating func noteDoubt(_ node: Int, wasInDoubt: Bool) {
    guard let core = nodes[node].replica?.core, core.isInDoubt, !wasInDoubt else { return }
    nodes[node].doubtTerm = core.hard.term
    verdict.count("starts in doubt")
    if !nodes[node].mayBeTorn, nodes[node].lastDiskFault == nil, !mayRot(node) {
      oracle.fail("n\(node + 1) is in doubt about its log, which no fault has touched")
    }
  }

  /// Whether a voter is lost for good, and the others cannot elect a leader until an operator runs `accept-loss` (rule 32).
  var needsAcceptedLoss: Bool {
    let membership = MembersEntry(oracle.state(at: oracle.lastCommitted).members).membership
    let left = membership.voters.map(number).filter { !nodes[$0].isUnrepairable }
    return (membership.quorum..<membership.voters.count).contains(left.count)
      && left.allSatisfy { nodes[$0].isUp } && !canElect(left, quorum: membership.quorum)
  }

  /// Whether enough of these nodes can vote for one of them. A node in doubt votes only for a candidate that led the
  /// node's last term and has been up since: such a candidate has all that the node can have acknowledged (rule 32).
  private func canElect(_ healthy: [Int], quorum: Int) -> Bool {
    let sure = healthy.filter { nodes[$0].replica?.core.isInDoubt == false }
    if sure.count >= quorum { return true }
    func end(_ node: Int) -> LogPosition { nodes[node].replica?.core.log.last ?? .start }
    return sure.contains { candidate in
      guard sure.allSatisfy({ end($0) <= end(candidate) }) else { return false }
      let convinced = healthy.count { node in
        guard !sure.contains(node), let term = nodes[node].doubtTerm else { return false }
        return nodes[candidate].ledTerms.contains(term) && end(node) <= end(candidate)
      }
      return sure.count + convinced >= quorum
    }
  }
}
