import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

/// A request for the live records of old entries, on its way to another node or back.
struct Fetch {
  var node: Int
  var incarnation: Int
  var indexes: ClosedRange<UInt64>
  var from: NodeID
  /// Whether it is on its way back, with `pieces` if the other node has sent any.
  var isAnswered = false
  var pieces: Pieces?
  var referral: Referral?
}

extension Draws {
  /// The age at which segments are packed; nil if nodes pack only to free space.
  var packAfter: UInt64? {
    has(.packsByAge) ? choice("age of packs", among: [Plan.second / 4, 2 * Plan.second]) : nil
  }
}

extension Plan.Conditions {
  /// Makes sure that segments fill up and records die.
  mutating func prepareForPacking(_ draws: Draws) {
    guard looksAfter == 0 else { return }
    (segmentBytes, looksAfter) = (32 << 10, 200_000_000)
    if !draws.has(.busyLogs) { retentionBytes = 64 << 10 }
  }
}

/// Packing, and fetching packed records.
extension Simulation {
  /// Runs a packing run on the disk thread. The node gets its result up to 1.5 ms later.
  mutating func pack(_ node: Int, _ replica: Replica<SimulatedDisk>, _ run: PackingRun) {
    let before = storedBytes(replica)
    noteLocalEntries(node, replica.engine)
    if replica.settings.maintenance.packAfter != nil { verdict.count("packing runs with an age") }
    let result = replica.disk.maintenance.pack(run)
    replica.measured(replica.disk.meter.measure())
    checkGrowth(node, replica, since: before, run)
    checkEviction(node)
    note("n\(node + 1) packs: \(result); it has \(replica.engine.packs.map(\.indexes))")
    if let removed = result.removed {
      mix(removed.through)
      verdict.packed += 1
      if nodes[node].isOldVersion { verdict.count("segments packed by an old version") }
      checkStart(node)
    }
    switch result.failure {
    case nil, .io, .poisoned, .diskFull, .incomplete: break
    case .corrupt where mayRot(node): break
    case .laterVersion where nodes[node].isOldVersion: break
    case let error?: oracle.fail("n\(node + 1) cannot pack: \(error)")
    }
    let delay = 10_000 + diskRandom.below(1_500_000 as UInt64)
    queue.add(.packed(node: node, incarnation: nodes[node].incarnation, result), at: now + delay)
  }

  mutating func packed(_ node: Int, _ incarnation: Int, _ result: PackingResult) {
    guard nodes[node].incarnation == incarnation, let replica = nodes[node].replica else { return }
    if postpone(.packed(node: node, incarnation: incarnation, result), node) { return }
    clock.set(now)
    carryOut(node, replica.finish(.packing(result), at: instant))
    endTurn(node)
    if result.removed != nil { ambush(.removed, node) }
  }

  /// Sends a request or its answer. If that is lost, the node notices it 100 ms later.
  mutating func send(_ fetch: Fetch) {
    var fetch = fetch
    let (from, to) =
      fetch.isAnswered ? (number(fetch.from), fetch.node) : (fetch.node, number(fetch.from))
    guard let delay = network.delays(from: from, to: to, answer: nil).0 else {
      (fetch.isAnswered, fetch.pieces, fetch.referral) = (true, nil, nil)
      return queue.add(.fetch(fetch), at: now + 100_000_000)
    }
    queue.add(.fetch(fetch), at: now + min(delay, 100_000_000))
  }

  mutating func arrive(_ fetch: Fetch) {
    guard nodes[fetch.node].incarnation == fetch.incarnation,
      let replica = nodes[fetch.node].replica
    else { return }
    clock.set(now)
    guard fetch.isAnswered else {
      var fetch = fetch
      (fetch.isAnswered, fetch.pieces) = (
        true, pieces(fetch.indexes, of: fetch.from, for: fetch.node)
      )
      if case let donor = number(fetch.from), id(donor) == fetch.from,
        nodes[donor].pausedUntil <= now
      {
        fetch.referral = nodes[donor].replica.flatMap {
          $0.maintenance.referral(for: fetch.indexes.lowerBound, $0.facts(at: instant))
        }
      }
      send(fetch)
      return removeAtWorstMoment(beside: fetch.node)
    }
    if postpone(.fetch(fetch), fetch.node) { return }
    if let referral = fetch.referral {
      verdict.referrals += 1
      nodes[fetch.node].lastReferred = max(nodes[fetch.node].lastReferred, referral.lastEvicted)
      carryOut(fetch.node, replica.finish(.referral(referral), at: instant))
    } else {
      carryOut(fetch.node, replica.finish(.fetch(fetch.pieces), at: instant))
    }
    endTurn(fetch.node)
  }

  mutating func pieces(_ indexes: ClosedRange<UInt64>, of other: NodeID, for node: Int)
    -> Pieces?
  {
    let donor = number(other)
    guard id(donor) == other, nodes[donor].pausedUntil <= now, let replica = nodes[donor].replica
    else { return nil }
    do throws(CommitLogError) {
      // Small answers, so that faults hit in between.
      let pieces = try replica.disk.maintenance.pieces(
        indexes, replica.facts(at: instant).liveness, maxBytes: 8 << 10)
      if pieces != nil { verdict.fetches += 1 }
      nodes[node].allowedStart = max(nodes[node].allowedStart, nodes[donor].allowedStart)
      return pieces
    } catch {
      if mayRot(donor) { foundDamage(donor, error) }
      return nil
    }
  }

  /// Asks the leader to remove a healthy voter while another one is incomplete. It must not count on that one.
  private mutating func removeAtWorstMoment(beside incomplete: Int) {
    guard [.members, .trims].contains(verdict.profile), !isHealed, named.random.oneIn(4),
      let leader,
      nodes[leader].pausedUntil <= now, let replica = nodes[leader].replica,
      nodes[incomplete].replica?.catchUp.fetch != nil, !mayRot(incomplete),
      case let voters = replica.core.membership.voters, voters.contains(id(incomplete)),
      let removed = voters.first(where: { $0 != id(leader) && $0 != id(incomplete) }),
      // An operator's request waits for new responses. Without that, the leader must at least have found the follower's log.
      replica.core.followers.contains(where: { $0.node == id(incomplete) && $0.state == "snapshot" }
      )
    else { return }
    let change = MembershipChange.remove(
      name: "n\(number(removed) + 1)", responding: Set(voters), evenLeader: false)
    carryOut(
      leader,
      replica.request(.changeMembers(change), id: workload.newOperation(.change), at: instant))
    let left = replica.core.membership
    if !left.contains(removed), left.voters.count - 1 < left.quorum {
      oracle.fail(
        "n\(leader + 1) removes n\(number(removed) + 1), although n\(incomplete + 1) is incomplete")
    }
    endTurn(leader)
  }

  /// Checks a node whose log a snapshot has just replaced: it has the live records of the earlier entries.
  mutating func checkPacks(afterSnapshot node: Int) {
    guard draws.has(.packs), let replica = nodes[node].replica else { return }
    if hasSkipped(node) { verdict.skips += 1 }
    if !mayRot(node),
      replica.engine.packFaults.contains(where: { $0.isGap && !maySkip($0.indexes, node) })
    {
      oracle.fail("n\(node + 1) has given up its log before it has fetched the live records")
    }
    readLogs(node)
    checkKeys(afterRecoveryOf: node)
  }

  /// Whether a record that is live as far as a node knows may be missing there, if it is deleted. Within packs it may not:
  /// a consumer of several logs would not notice.
  func mayLack(_ offset: UInt64, of log: NamedLog, _ replica: Replica<SimulatedDisk>) -> Bool {
    let index = oracle.partsOfLog[log.id]?.first { $0.part.endOffset > offset }?.index ?? 0
    return index < replica.engine.firstKeptIndex
  }

  /// Finds and repairs the damage that is left in a node's packs at the end of a run.
  mutating func repairPacks(_ node: Int, _ replica: Replica<SimulatedDisk>) {
    for path in nodes[node].disk.paths { try? replica.engine.checkPack(path) }
    var fetched: Pieces?
    for _ in 0..<10_000 {
      let result = replica.disk.maintenance.pack(
        replica.maintenance.packingRun(replica.facts(at: instant), fetched: fetched))
      fetched = result.wanted.flatMap { wanted in
        others(node).compactMap { pieces(wanted, of: id($0), for: node) }.first
      }
      guard fetched != nil || result.goesOn else { return }
    }
    oracle.fail("n\(node + 1) does not stop packing")
  }
}
