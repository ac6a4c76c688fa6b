import Mutants

/// A candidate's state of the current election or pre-vote round.
struct Election: Sendable {
  /// Number of the pre-vote round. Responses to other rounds are outdated and ignored.
  var round: UInt64 = 0
  /// The latest response of each voter.
  var responses: [(node: NodeID, response: VoteResponse)] = []
  /// Whether the candidate's vote for itself is durable. Only then does it count.
  var hasOwnVote = false
  /// Random ids of the voters' processes, from the first of two pre-vote rounds, in which all voters reported where
  /// their logs end. The second round sends the ids back, so that a voter that has restarted in between notices it
  /// (rule 32). nil in the first round.
  var surveyed: [(node: NodeID, incarnation: UInt64)]?

  mutating func note(_ response: VoteResponse, from node: NodeID) {
    if let place = responses.firstIndex(where: { $0.node == node }) {
      responses[place].response = response
    } else {
      responses.append((node, response))
    }
  }

  func response(of node: NodeID) -> VoteResponse? {
    responses.first { $0.node == node }?.response
  }

  /// The random id that `surveyed` has for `node`; 0 if there is none.
  func surveyedIncarnation(of node: NodeID) -> UInt64 {
    surveyed?.first { $0.node == node }?.incarnation ?? 0
  }
}

extension RaftCore {
  /// Whether this server may campaign. If its log may have lost entries, there are further conditions (rule 32).
  var mayCampaign: Bool {
    // The only voter must lead until its stop has ended: it still has requests to commit.
    let isNeeded: Bool = membership.voters == [id] || Mutant.stoppingCampaigns.isOn
    let obstacle: Fitness.Condition? = fitness.obstacle(to: .campaign)
    return isElectable && (obstacle == nil || obstacle == .stopping && isNeeded) && !isInstalling
      && log.last >= floor
  }

  /// Whether this server is a voter, or was one before a membership change that is not committed yet. Before that
  /// commit, the cluster may need the removed server as leader: its log may be the most up-to-date (thesis 4.2.2).
  private var isElectable: Bool {
    memberships.entries.contains { $0.membership.isVoter(id) }
  }

  /// Whether this server leads and reaches a majority, or heard from a leader within an election timeout (rule 16).
  private var hasActiveLeader: Bool {
    if role == .leader { return hasQuorumContact }
    return leader != nil && now.since(lastLeaderContact) < settings.electionTimeout.lowerBound
  }

  /// The log end that this server reports to candidates; nil if its log lacks entries known to be committed.
  private var reportedEnd: LogPosition? { log.last >= floor ? log.last : nil }

  func electionTimedOut() {
    // If the timer is long overdue, the process was suspended. Read pending heartbeats before campaigning (rule 17).
    if now.since(electionDeadline) > settings.electionTimeout.lowerBound / 2 {
      electionDeadline = now + settings.heartbeatInterval
      return
    }
    resetElectionTimer()
    // The vote requests have not been sent yet. A new term would only need another save.
    if role == .candidate, savesPending > 0, !isFenced { return }
    if leader != nil || role != .follower { follow(nil, in: hard.term) }
    guard mayCampaign, savesPending == 0 else { return }
    startPreVote()
  }

  /// Lets an election finish on slow disks (rule 17). A candidate expects each voter to need about as long for its save.
  func extendElectionTimer(afterSaveOf duration: UInt64) {
    electionDeadline = electionDeadline + min(duration, settings.electionTimeout.lowerBound)
    guard role == .candidate else { return }
    let expected: UInt64 = max(duration, lateVoteDelay)
    let longest: UInt64 = 10 * settings.electionTimeout.lowerBound
    electionDeadline = electionDeadline + min(2 * expected, longest)
    lastCampaign = (hard.term, now)
    lateVoteDelay = 0
  }

  /// Asks the voters whether they would vote for this server. `surveyed` is nil in the first round, as in `Election`.
  private func startPreVote(
    surveyed: [(node: NodeID, incarnation: UInt64)]? = nil
  ) {
    if role != .preCandidate {
      role = .preCandidate
      actions.append(.roleChanged)
    }
    electionRound += 1
    election = Election(round: electionRound, surveyed: surveyed)
    for voter in membership.voters where voter != id {
      let request = VoteRequest(
        term: hard.term + 1, last: log.last, isSurveyed: surveyed != nil,
        incarnation: election.surveyedIncarnation(of: voter), round: electionRound,
        ledTerm: ledTerm)
      send(.preVote(request), to: voter)
    }
    countPreVotes()
  }

  func receivedPreVote(_ request: VoteRequest, from node: NodeID) {
    let isGranted = !hasActiveLeader && request.term > hard.term && approves(request)
    let response = VoteResponse(
      term: hard.term, electionTerm: request.term, isGranted: isGranted, last: reportedEnd,
      incarnation: incarnation, round: request.round)
    send(.preVoteResponse(response), to: node)
    if isGranted { letCampaign(node) }
    // The sender is not saving a vote, so a message was lost, and a longer wait does not help.
    if role == .candidate, membership.isVoter(node), election.response(of: node) == nil {
      electionDeadline = min(electionDeadline, now + settings.electionTimeout.upperBound)
    }
  }

  /// Whether the candidate's log is good enough for this server's vote (paper section 5.4.1, rules 5 and 32).
  private func approves(_ request: VoteRequest) -> Bool {
    if Mutant.votesForShorterLog.isOn { return true }
    guard request.last >= log.last, request.last >= floor else { return false }
    if !isInDoubt || Mutant.tornNodeVotes.isOn { return true }
    // The candidate has led the last term in which this server acknowledged entries, or a later term, and has not
    // restarted since. So the candidate has every entry that this server helped to commit.
    if request.ledTerm >= doubtTerm, !Mutant.doubtWaitsForAll.isOn { return true }
    // Otherwise, all voters must have reported where their logs end. If this server has restarted since its report, it
    // may have lost further entries, so the report does not count.
    return request.isSurveyed && request.incarnation == incarnation
  }

  func receivedPreVoteResponse(_ response: VoteResponse, from node: NodeID) {
    if Mutant.preVotesCountedAsVotes.isOn, role == .candidate {
      return receivedVoteResponse(response, from: node)
    }
    guard role == .preCandidate, response.electionTerm == hard.term + 1,
      response.round == election.round || Mutant.lateSurveyCounted.isOn
    else { return }
    election.note(response, from: node)
    countPreVotes()
    if role == .preCandidate, !response.isGranted { preVoteDenied() }
  }

  private func countPreVotes() {
    let others = membership.voters.filter { $0 != id }
    let granted = others.count { election.response(of: $0)?.isGranted == true }
    let isSurveyed =
      election.surveyed != nil && Mutant.lateSurveyCounted.isOn
      || others.allSatisfy { voter in
        guard let end = election.response(of: voter)?.last else { return false }
        return end <= log.last
      }
    let needsSurvey = election.surveyed != nil || isInDoubt && !Mutant.tornNodeVotes.isOn
    if needsSurvey, !isSurveyed { return }
    let own = membership.isVoter(id) ? 1 : 0
    if granted + own >= membership.quorum {
      becomeCandidate(isTransfer: false, surveyed: isSurveyed ? election.surveyed : nil)
    } else if isSurveyed, election.surveyed == nil {
      // No voter's log is ahead of this one. Start a second round that says so, because voters that may have lost
      // entries only vote then (rule 32). One round is not enough: a voter may lose entries after others have reported.
      startPreVote(surveyed: election.responses.map { ($0.node, $0.response.incarnation) })
    }
  }

  func becomeCandidate(
    isTransfer: Bool, surveyed: [(node: NodeID, incarnation: UInt64)]? = nil
  ) {
    role = .candidate
    leader = nil
    failForwardedReads()
    election = Election(surveyed: surveyed)
    resetElectionTimer()
    save(HardState(term: hard.term + 1, vote: id))
    verified = 0
    session = 0
    actions.append(.roleChanged)
    for voter in membership.voters where voter != id {
      let request = VoteRequest(
        term: hard.term, last: log.last, isTransfer: isTransfer, isSurveyed: surveyed != nil,
        incarnation: election.surveyedIncarnation(of: voter), ledTerm: ledTerm)
      send(.vote(request), to: voter)
    }
    if savesPending == 0 { countOwnVote() }
  }

  /// Counts the candidate's vote for itself, which must be durable first (rule 1).
  func countOwnVote() {
    guard role == .candidate, hard.vote == id else { return }
    election.hasOwnVote = true
    countVotes()
  }

  func receivedVote(_ request: VoteRequest, from node: NodeID) {
    // While a leader is active, ignore vote requests (thesis section 4.2.3), except from a member that takes over in a
    // leadership transfer.
    let isTransfer = request.isTransfer && !isNonMember(node)
    if hasActiveLeader, !isTransfer, request.term > hard.term { return }
    var isGranted = false
    if request.term > hard.term {
      // Term and vote are saved in one write (rule 1).
      isGranted = approves(request)
      follow(nil, in: request.term, vote: isGranted ? node : nil)
    } else if request.term == hard.term, hard.vote == nil || hard.vote == node,
      approves(request)
    {
      isGranted = true
      if hard.vote == nil { save(HardState(term: hard.term, vote: node)) }
      if role == .preCandidate { follow(nil, in: hard.term) }
    }
    if isGranted { resetElectionTimer() }
    let response = VoteResponse(
      term: hard.term, electionTerm: request.term, isGranted: isGranted, last: reportedEnd,
      incarnation: incarnation)
    send(.voteResponse(response), to: node)
  }

  func receivedVoteResponse(_ response: VoteResponse, from node: NodeID) {
    if role == .preCandidate, response.isGranted, response.electionTerm == lastCampaign.term {
      lateVoteDelay = now.since(lastCampaign.sent)
    }
    guard role == .candidate else { return }
    let isCurrent =
      response.electionTerm == hard.term || Mutant.staleVotesCounted.isOn
      || Mutant.preVotesCountedAsVotes.isOn
    guard isCurrent else { return }
    election.note(response, from: node)
    countVotes()
  }

  private func countVotes() {
    let granted = membership.voters.count { voter in
      voter == id ? election.hasOwnVote : election.response(of: voter)?.isGranted == true
    }
    if granted >= membership.quorum { lead() }
  }

  private func lead() {
    role = .leader
    leader = id
    ledTerm = hard.term
    firstOfTerm = log.lastIndex + 1
    round = 0
    progress = membership.all.filter { $0 != id }.map { node in
      Progress(node, next: log.lastIndex + 1, session: nextSession(), at: now)
    }
    if membership.voters == [id], durable == log.lastIndex {
      // If this server is the only voter, its durable entries are committed, whatever their term.
      commit = max(commit, durable)
      memberships.committed(commit)
      reportCommit()
    }
    // If this log has lost entries (rule 32), they are now lost for good: the no-op entry takes the index of the first
    // one. No voter still has them: all have reported where their logs end, and none was ahead of this log.
    log.append(count: 1, term: hard.term)
    let ticket = nextTicket(last: log.lastIndex)
    actions.append(.roleChanged)
    actions.append(.writeNoOperation(index: log.lastIndex, term: hard.term, ticket: ticket))
    sendHeartbeats()
    nextCheck = nextHeartbeat
    for follower in progress { actions.append(.replicate(to: follower.node)) }
  }

  func nextSession() -> UInt64 {
    lastSession += 1
    return lastSession
  }
}
