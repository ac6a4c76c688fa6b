import Mutants

extension RaftCore {
  // MARK: Time

  func leaderTick() {
    if now >= nextHeartbeat { sendHeartbeats() }
    if now >= nextNotice {
      nextNotice = .never
      notifyCommit()
    }
    guard now >= nextCheck else { return }
    nextCheck = now + settings.heartbeatInterval
    guard hasQuorumContact else {
      // No contact with a majority: another server may have been elected. Step down (rule 16).
      return follow(nil, in: hard.term)
    }
    if let transfer, now >= transfer.deadline { self.transfer = nil }
    for place in progress.indices { resumeIfStalled(place) }
  }

  /// Whether a majority of voters, this leader included, has responded within the minimum election timeout.
  var hasQuorumContact: Bool {
    let heard = membership.voters.count { voter in
      guard voter != id else { return true }
      guard let follower = progress.first(where: { $0.node == voter }) else { return false }
      return now.since(follower.lastResponse) < settings.electionTimeout.lowerBound
    }
    return heard >= membership.quorum
  }

  func sendHeartbeats() {
    round += 1
    nextHeartbeat = now + settings.heartbeatInterval
    for follower in progress { sendHeartbeat(to: follower, round: round) }
    if membership.voters == [id] { confirmReads() }
  }

  private func sendHeartbeat(to follower: Progress, round: UInt64) {
    let isComplete = hasCommittedInTerm && follower.match >= follower.completeFrom
    let heartbeat = Heartbeat(
      term: hard.term, commit: min(commit, follower.match), round: round,
      complete: isComplete ? follower.incarnation : 0)
    send(.heartbeat(heartbeat), to: follower.node)
  }

  /// Resumes replication to a follower that has not responded for some time: messages may have been lost.
  private func resumeIfStalled(_ place: Int) {
    let waited = now.since(progress[place].lastAdvance)
    switch progress[place].state {
    case .probing:
      if progress[place].isPaused, waited > settings.electionTimeout.lowerBound {
        progress[place].isPaused = false
      }
    case .replicating:
      if !progress[place].inFlight.isEmpty, waited > 2 * settings.electionTimeout.upperBound {
        restart(place, next: progress[place].resumeIndex)
      }
    case .receivingSnapshot:
      // Wait longer than for entries, because the follower writes the snapshot to disk before it responds.
      if waited > 4 * settings.electionTimeout.upperBound {
        restart(place, next: progress[place].next)
      }
    }
    requestReplication(place)
  }

  // MARK: Sending

  private func restart(_ place: Int, next: UInt64) {
    let session = nextSession()
    let first = next - min(next, settings.repeatedEntries)
    progress[place].restart(next: max(1, first), session: session, at: now)
  }

  func disconnected(_ node: NodeID) {
    guard role == .leader, let place = place(of: node) else { return }
    let isWhole = Mutant.resendsWholeLog.isOn && progress[place].state != .receivingSnapshot
    restart(place, next: isWhole ? progress[place].match + 1 : progress[place].resumeIndex)
    requestReplication(place)
  }

  func place(of node: NodeID) -> Int? {
    // Not `firstIndex(where:)`, which copies every `Progress`.
    progress.indices.first { progress[$0].node == node }
  }

  private func requestReplication(_ place: Int) {
    guard progress[place].state == .probing || progress[place].next <= log.lastIndex,
      progress[place].hasCapacity(settings)
    else { return }
    actions.append(.replicate(to: progress[place].node))
  }

  /// The entries to send to `node` next. nil if there are none, if the window is full, or if the follower needs a
  /// snapshot, which the returned actions then send.
  package func appendPlan(to node: NodeID) -> (plan: AppendPlan?, actions: [Action]) {
    guard role == .leader, let place = place(of: node) else { return (nil, []) }
    let follower = progress[place]
    guard follower.hasCapacity(settings) else { return (nil, []) }
    if Mutant.entriesInsteadOfSnapshot.isOn, follower.next < log.firstIndex {
      progress[place].next = log.firstIndex
      let last = log.lastIndex
      return (
        AppendPlan(to: node, session: follower.session, previous: log.before, last: last), []
      )
    }
    guard let term = log.term(at: follower.next - 1) else {
      // The next entry is no longer in the log, so the follower needs a snapshot. Start a new session even if the
      // follower has just received a snapshot: otherwise the same one would be sent again.
      restart(place, next: follower.next)
      progress[place].state = .receivingSnapshot
      return (nil, [.sendSnapshot(to: node, session: progress[place].session, start: 0)])
    }
    if follower.state == .replicating, follower.next > log.lastIndex { return (nil, []) }
    let previous = LogPosition(term: term, index: follower.next - 1)
    let plan = AppendPlan(
      to: node, session: follower.session, previous: previous, last: log.lastIndex)
    return (plan, [])
  }

  /// The AppendEntries for `plan` with the entries up to `last`; nil if the plan is outdated.
  package func appendRequest(_ plan: AppendPlan, through last: UInt64) -> AppendRequest? {
    guard isCurrent(plan), last <= log.lastIndex else { return nil }
    let entries: [StoredMembership] =
      membershipIndex < plan.first
      ? [] : memberships.entries.filter { $0.index >= plan.first && $0.index <= last }
    let run: TermRun = TermRun(term: hard.term, count: last &- plan.previous.index)
    if plan.first < firstOfTerm || sentRuns.count != 1 || sentRuns[0] != run {
      sentRuns = log.runs(from: plan.first, through: last)
    }
    return AppendRequest(
      term: hard.term, session: plan.session, previous: plan.previous,
      runs: sentRuns, memberships: entries, commit: commit)
  }

  /// The followers for which `appendPlan` may have something.
  package var waitingFollowers: [NodeID] {
    progress.indices.compactMap {
      progress[$0].state == .replicating && progress[$0].next > log.lastIndex
        ? nil : progress[$0].node
    }
  }

  /// Whether `node` is known to have all committed entries.
  package func hasCommitted(_ node: NodeID) -> Bool {
    place(of: node).map { progress[$0].match >= commit } ?? false
  }

  /// Whether the leader has yet to find how far the log of `node` matches its own.
  package func isProbing(_ node: NodeID) -> Bool {
    place(of: node).map { progress[$0].state == .probing } ?? false
  }

  private func isCurrent(_ plan: AppendPlan) -> Bool {
    guard role == .leader, let place = place(of: plan.to) else { return false }
    return progress[place].session == plan.session && progress[place].next == plan.first
  }

  func sent(_ plan: AppendPlan, through last: UInt64, bytes: Int) {
    guard isCurrent(plan), let place = place(of: plan.to) else { return }
    if progress[place].state == .probing {
      // While probing, wait for the response before sending more, even if this message was empty.
      progress[place].isPaused = true
      progress[place].lastAdvance = now
    } else if last >= plan.first {
      progress[place].sent(through: last, bytes: bytes, at: now)
      requestReplication(place)
    }
  }

  func proposed(_ count: UInt64, _ entries: [StoredMembership]) {
    require(role == .leader, "\(id) proposes entries but is not the leader")
    log.append(count: count, term: hard.term)
    _ = nextTicket(last: log.lastIndex)
    for entry in entries {
      memberships.append(entry)
      actions.append(.membershipChanged(entry.membership))
    }
    if !entries.isEmpty { addNewFollowers() }
    for place in progress.indices { requestReplication(place) }
  }

  /// Whether the leader may drop entries that do not fit on its full disk. Only a sole member may: other members could
  /// have these entries already, and the leader would use their indexes for new ones (rule 8).
  package var canWithdraw: Bool {
    role == .leader && progress.isEmpty && membership.all == [id] && durable >= firstOfTerm
  }

  func withdraw(from index: UInt64) {
    require(
      canWithdraw && index > durable && index > commit, "\(id) cannot withdraw entry \(index)")
    log.truncate(from: index)
    writes.removeAll { $0.last >= index }
    if memberships.truncate(from: index) { actions.append(.membershipChanged(membership)) }
  }

  // MARK: Responses

  func receivedAppendResponse(_ response: AppendResponse, from node: NodeID) {
    guard role == .leader, let place = place(of: node) else { return }
    progress[place].lastResponse = now
    if response.session != progress[place].session {
      if Mutant.staleAnswersCounted.isOn, case .matches(let index) = response.outcome {
        progress[place].match = index
        advanceCommit()
        reportCommit()
      }
      return
    }
    guard isSameProcess(response, place) else {
      // The follower has restarted and may have lost entries that it acknowledged before.
      restart(place, next: progress[place].resumeIndex)
      return requestReplication(place)
    }
    switch response.outcome {
    case .matches(let index):
      guard index <= log.lastIndex else { return }
      progress[place].matched(index, at: now)
      progress[place].waivesNotice = response.waivesNotice
      advanceCommit()
      reportCommit()
      finishTransfer()
    case .conflict(let previous, let hint):
      handleConflict(place, previous: previous, hint: hint)
    }
    // The leader may have stepped down while handling the response.
    if let place = self.place(of: node) { requestReplication(place) }
  }

  /// Whether the follower has not restarted since its first response in this session.
  private func isSameProcess(_ response: AppendResponse, _ place: Int) -> Bool {
    if progress[place].incarnation == 0 {
      progress[place].incarnation = response.incarnation
      // Earlier processes of the follower can have helped to commit entries up to this index at most. The present
      // process must acknowledge them all before the follower's log counts as complete.
      progress[place].completeFrom = max(commit, firstOfTerm)
    }
    return progress[place].incarnation == response.incarnation
  }

  private func handleConflict(_ place: Int, previous: UInt64, hint: LogPosition) {
    let follower = progress[place]
    guard follower.state != .receivingSnapshot, previous >= 1 else { return }
    if follower.state == .probing, !follower.isPaused || previous != follower.next - 1 { return }
    let agreed = log.lastIndex(
      upTo: min(hint.index, previous - 1), ofTermAtMost: hint.term)
    restart(place, next: agreed + 1)
  }

  func receivedHeartbeatResponse(_ response: HeartbeatResponse, from node: NodeID) {
    guard role == .leader, let place = place(of: node) else { return }
    progress[place].lastResponse = now
    if response.round > progress[place].round {
      progress[place].round = response.round
      confirmReads()
    }
  }

  // MARK: Commit

  /// Index of the last entry that `member` is known to have on its disk.
  package func match(of member: NodeID) -> UInt64 {
    guard member == id else { return place(of: member).map { progress[$0].match } ?? 0 }
    return Mutant.leaderCountsItselfEarly.isOn ? log.lastIndex : durable
  }

  /// Commits the highest index that a majority has on disk, if its entry is of the current term (rules 7 and 9).
  func advanceCommit() {
    guard role == .leader, commit < log.lastIndex else { return }
    let membership = membership
    let counted = Mutant.learnersCounted.isOn ? membership.all : membership.voters
    var index: UInt64 = commit
    for member in counted {
      let last: UInt64 = match(of: member)
      if last > index, counted.count(where: { match(of: $0) >= last }) >= membership.quorum {
        index = last
      }
    }
    guard index > commit else { return }
    guard log.term(at: index) == hard.term || Mutant.oldTermCommittedByCount.isOn
    else { return }
    commit = index
    committedAt = now
    memberships.committed(index)
    for place in progress.indices { progress[place].needsCommitIndex = true }
    afterCommit()
  }

  /// Once a membership change is committed: ends replication to removed members, and steps down if this leader is one.
  private func afterCommit() {
    guard membershipIndex <= commit else { return }
    let membership = membership
    progress.removeAll { !membership.contains($0.node) }
    if !membership.isVoter(id) {
      reportCommit()
      transferImmediately()
      follow(nil, in: hard.term)
    }
  }

  /// Sends the new commit index at once to followers that have all entries, so that their readers need not wait for the
  /// next heartbeat. They do not respond: they have just acknowledged these entries. A waived notice waits for the next
  /// entries, which make it needless.
  func notifyCommit() {
    let due: Instant = committedAt + settings.noticeDelay
    for place in progress.indices where progress[place].needsCommitIndex {
      guard progress[place].state == .replicating, progress[place].next > log.lastIndex,
        progress[place].match >= commit
      else { continue }
      if progress[place].waivesNotice, now < due {
        nextNotice = due
        continue
      }
      progress[place].needsCommitIndex = false
      sendHeartbeat(to: progress[place], round: 0)
    }
  }
}
