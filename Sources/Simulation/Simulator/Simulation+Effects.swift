import CommitLog
import Maintenance
import Replication
import LogState
import Raft
import SimulatedDisk

/// Carries out the effects of a replica, as `ReplicaRunner` does in a server.
extension Simulation {
  mutating func carryOut(_ node: Int, _ effects: [ReplicaEffect]) {
    let incarnation = nodes[node].incarnation
    // An ambush may kill the process between two effects.
    for effect in mutated(effects, of: node) where nodes[node].incarnation == incarnation {
      switch effect {
      case .send(let packet, let target):
        send(node, packet, to: target)
        hasSent(node, packet.message)
      case .disk(let jobs):
        if let replica = nodes[node].replica {
          (queues?.archive ?? guards?.archive)?.noteWrites(jobs, of: replica)
        }
        addDiskWork(.jobs(jobs), node)
        if jobs.contains(where: \.isWrite), isLeader(node) { ambush(.wrote, node) }
        guard jobs.contains(where: \.isInstallation) else { break }
        // As if a retention run had just ended. The packing run waits behind the snapshot, and has the state from before.
        if draws.has(.packs), named.random.oneIn(2) { nodes[node].replica?.packSoon() }
        ambush(.installing, node)
      case .readSnapshot(let other, let session):
        addDiskWork(.snapshot(for: other, session: session), node)
      case .readEntries(let read): begin(read, node)
      case .answer(let batch, let term): deliver(batch, term: term, from: node)
      case .forward(let message, let number, let leader):
        forward(node, message, number, to: leader)
      case .proposed, .logsChanged, .logDeleted, .cursorLoss: break
      case .probe(let other): probe(node, other)
      case .resolved(let id, let outcome): resolved(id, outcome)
      case .readForCoordinator(let read): begin(PendingRead(read: read, reach: .memory), node)
      case .parked, .warning: break
      case .committed: if isLeader(node) { ambush(.committed, node) }
      case .read(let id, let end): readAnswered(node, id, end)
      case .roleChanged:
        checkCampaign(of: node)
        if isLeader(node), !nodes[node].wasLeader { ambush(.won, node) }
        if nodes[node].replica?.core.role == .preCandidate { ambush(.asked, node) }
      case .withdrawn(let index): oracle.noteWithdrawn(from: index)
      case .diskFailed(let error): failed(node, error)
      case .maintain(.retention(let run)):
        nodes[node].isCheckingRetention = true
        addDiskWork(.retention(run), node)
      case .maintain(.packing(let run)): addDiskWork(.pack(run), node)
      case .maintain(.bucket(let job)): add(.read(job), node)
      case .maintain(.compaction(let run)):
        addCompactionEvent(.compact(node: node, incarnation: incarnation, run))
      case .maintained(.compactionFailed(_, let error)):
        if !error.isRemote { failedToRead(node, error) }
      case .maintain(.fetch(let indexes, let other)):
        send(Fetch(node: node, incarnation: incarnation, indexes: indexes, from: other))
      case .askForState(let request, let other): askForState(node, request, of: other)
      case .askForLeader:
        queue.add(.discovery(node: node, incarnation: nodes[node].incarnation), at: now + 2_000_000)
      case .membershipChanged, .snapshotNeeded, .refused, .leaderAbsence, .maintained: break
      case .snapshotInstalled(let index, _): hasInstalled(node, index)
      case .damaged(let error):
        if mayRot(node) {
          foundDamage(node, error)
        } else {
          oracle.fail("n\(node + 1) cannot read its log: \(error)")
        }
      }
    }
  }

  private mutating func deliver(_ batch: AppendBatch, term: UInt64, from node: Int) {
    let isFromOwnLog: Bool = term > 0 && !batch.wasForwarded
    if isFromOwnLog { commitAnswered(node) }
    if batch.isFromOtherServer {
      batch.giveBack(term: term)
      sendForwardAnswers()
    } else {
      answered(node, batch, term: term)
    }
    if isFromOwnLog { hasAnswered(node) }
  }

  func isLeader(_ node: Int) -> Bool { nodes[node].replica?.core.role == .leader }

  /// Sets off ambushes that wait for a message of this kind.
  private mutating func hasSent(_ node: Int, _ message: Message) {
    switch message {
    case .voteResponse(let answer) where answer.isGranted: ambush(.voted, node)
    case .snapshot: ambush(.sentSnapshot, node)
    case .snapshotResponse: ambush(.tookPart, node)
    default: break
    }
  }

  private mutating func hasInstalled(_ node: Int, _ index: UInt64) {
    verdict.snapshots += 1
    mix(index)
    note("n\(node + 1) installed a snapshot up to entry \(index)")
    checkState(node)
    bucket?.store.isForbidden = false
    checkPacks(afterSnapshot: node)
    ambush(.installed, node)
  }

  private mutating func send(_ node: Int, _ packet: Packet, to target: NodeID) {
    var answer: Response?
    switch packet.message {
    case .vote(let request): oracle.noteVote(id(node), term: request.term, for: id(node))
    case .voteResponse(let vote):
      answer = .vote
      if vote.isGranted { oracle.noteVote(id(node), term: vote.electionTerm, for: target) }
    case .preVoteResponse, .appendResponse, .snapshotResponse: answer = .other
    case .timeoutNow: checkHandOver(from: node, to: number(target))
    case .append(let request): noteEntries(request, from: node, to: target)
    default: break
    }
    let to = number(target)
    // If the ids differ, the target node has got an empty disk and a new id, and the message is lost.
    guard target == id(to) else { return }
    let (first, second) = network.delays(from: node, to: to, answer: answer)
    for delay in [first, second] {
      guard let delay else { continue }
      let parcel = Parcel(
        from: node, to: to, sender: id(node), receiver: target, packet: packet,
        isFromOldVersion: nodes[node].isOldVersion)
      queue.add(.arrives(parcel), at: now + delay)
      nodes[node].lastArrival[to] = max(nodes[node].lastArrival[to] ?? 0, now + delay)
    }
  }
}
