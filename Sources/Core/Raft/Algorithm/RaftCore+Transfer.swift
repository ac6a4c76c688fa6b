import Mutants

/// The fitness of the servers as Raft knows it, and the leadership transfers that depend on it (thesis section 3.10, rule 60).
extension RaftCore {
  /// Maximum lag of a follower that has caught up, in entries.
  private static let smallLag: UInt64 = 16

  // MARK: Fitness

  package var fitness: Fitness {
    Fitness().with(.diskFailed, if: isFenced).with(.diskHangs, if: isStalled)
      .with(.stopping, if: isStopping).with(.inDoubt, if: isInDoubt).with(.full, if: isFull)
  }

  /// On the leader: what a follower has reported, and what its responses show.
  package func fitness(of node: NodeID) -> Fitness {
    guard let place = place(of: node) else { return Fitness().with(.notMember) }
    let getsSnapshot: Bool =
      progress[place].state == .receivingSnapshot && !Mutant.incompleteCountsAsUp.isOn
    return counted(assumedFitness(of: progress[place]))
      .with(.silent, if: progress[place].round == 0).with(.catchingUp, if: getsSnapshot)
  }

  /// On the leader, as in `Fitness.counted`.
  package func counted(_ fitness: Fitness) -> Fitness { fitness.counted(among: voterFitness) }

  /// On the leader: whether it and a majority can store records now.
  package var storesRecords: Bool { !isFull && Fitness.majorityStoresRecords(voterFitness) }

  private var voterFitness: [Fitness] {
    membership.voters.map { voter in
      place(of: voter).map { assumedFitness(of: progress[$0]) } ?? fitness
    }
  }

  /// A new leader assumes for one election timeout that a follower is fit.
  private func assumedFitness(of follower: Progress) -> Fitness {
    follower.reported.with(
      .silent, if: now.since(follower.lastResponse) >= settings.electionTimeout.lowerBound)
  }

  /// Whether a follower is fit apart from its free space, and lags so little that commits would not have to wait for it as a voter.
  package func hasCaughtUp(_ node: NodeID) -> Bool {
    guard let place = place(of: node) else { return false }
    return fitness(of: node).without(.full).allows(.acknowledge)
      && progress[place].state == .replicating
      && progress[place].match >= membershipIndex
      && progress[place].match + Self.smallLag >= log.lastIndex
  }

  /// Tells the leader of a change at once. The caller adds this server's fitness to each such response.
  func reportFitness() {
    guard role == .follower, let leader else { return }
    send(.heartbeatResponse(HeartbeatResponse(term: hard.term, round: 0)), to: leader)
  }

  func reported(_ fitness: Fitness, by node: NodeID) {
    guard let place = place(of: node) else { return }
    if !Mutant.incompleteCountsAsUp.isOn, !Mutant.unfitCountsAsFit.isOn {
      progress[place].reported = fitness
    }
    if transfer?.to == node, !mayLead(node) { (transfer, nextHandOver) = (nil, now) }
    handOverIfStopping()
  }

  func beginToStop() {
    isStopping = true
    if role == .preCandidate, !mayCampaign { follow(nil, in: hard.term) }
    reportFitness()
    handOverIfStopping()
  }

  // MARK: Transfer

  package func mayLead(_ node: NodeID) -> Bool {
    membership.isVoter(node) && fitness(of: node).allows(.lead)
  }

  /// The fit voter with the most entries. One with free space comes first.
  package var successor: NodeID? { successor(having: 0) }

  private func successor(having index: UInt64) -> NodeID? {
    let fit: [Progress] = progress.filter { mayLead($0.node) && $0.match >= index }
    let withSpace: [Progress] = fit.filter { !$0.reported.has(.full) }
    return (withSpace.isEmpty ? fit : withSpace).max { $0.match < $1.match }?.node
  }

  func beginTransfer(to node: NodeID) {
    guard role == .leader, mayLead(node) else { return }
    awaitTakeOver(by: node, isTold: false)
    finishTransfer()
  }

  private func awaitTakeOver(by node: NodeID, isTold: Bool) {
    transfer = (node, now + settings.electionTimeout.lowerBound, isTold)
    // Requests wait during a transfer, so one that fails must leave them time.
    nextHandOver = now + 2 * settings.electionTimeout.lowerBound
  }

  /// A stopping leader keeps trying: it may have won an election after its stop began, or have had no fit successor.
  func handOverIfStopping() {
    guard isStopping, transfer == nil, now >= nextHandOver, let successor else { return }
    beginTransfer(to: successor)
  }

  /// Sends TimeoutNow once the target has the whole log, and all of it is committed: no request then has an unknown outcome.
  func finishTransfer() {
    guard let transfer, match(of: transfer.to) == log.lastIndex,
      commit == log.lastIndex || Mutant.handsOverBeforeCommit.isOn
    else { return }
    send(.timeoutNow(term: hard.term), to: transfer.to)
    // The commit may have used up the time, and the election would leave new entries in doubt. Only once, because each
    // response of a server that catches up leads here.
    if !transfer.isTold { awaitTakeOver(by: transfer.to, isTold: true) }
  }

  /// Sends TimeoutNow at once. For a leader that must step down.
  func transferImmediately() {
    guard let successor = successor(having: commit) else { return }
    send(.timeoutNow(term: hard.term), to: successor)
  }

  func receivedTimeoutNow(from node: NodeID) {
    guard role == .follower, mayCampaign, !isInDoubt else { return }
    becomeCandidate(isTransfer: true)
  }
}
