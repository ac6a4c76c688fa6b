import Mutants

/// The fitness of the servers as Raft knows it, and the leadership transfers that depend on it (thesis section 3.10, rule 60).
extension RaftCore {
  /// Maximum lag of a follower that has caught up, in entries.
  private static let smallLag: UInt64 = 16

  // MARK: Fitness

  package var fitness: Fitness {
    Fitness().with(.diskFailed, if: isFenced).with(.diskHangs, if: isStalled)
      .with(.stopping, if: isStopping).with(.inDoubt, if: isInDoubt)
  }

  /// On the leader: what a follower has reported, and what its responses show.
  package func fitness(of node: NodeID) -> Fitness {
    guard let place = place(of: node) else { return Fitness().with(.notMember) }
    let isSilent: Bool =
      progress[place].round == 0
      || now.since(progress[place].lastResponse) >= settings.electionTimeout.lowerBound
    let getsSnapshot: Bool =
      progress[place].state == .receivingSnapshot && !Mutant.incompleteCountsAsUp.isOn
    return progress[place].reported.with(.silent, if: isSilent).with(.catchingUp, if: getsSnapshot)
  }

  /// Whether a follower is fit, and lags so little that commits would not have to wait for it as a voter.
  package func hasCaughtUp(_ node: NodeID) -> Bool {
    guard let place = place(of: node) else { return false }
    return fitness(of: node).allows(.acknowledge) && progress[place].state == .replicating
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

  /// The fit voter with the most entries.
  package var successor: NodeID? {
    progress.filter { mayLead($0.node) }.max { $0.match < $1.match }?.node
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
    guard let successor, match(of: successor) >= commit else { return }
    send(.timeoutNow(term: hard.term), to: successor)
  }

  func receivedTimeoutNow(from node: NodeID) {
    guard role == .follower, mayCampaign, !isInDoubt else { return }
    becomeCandidate(isTransfer: true)
  }
}
