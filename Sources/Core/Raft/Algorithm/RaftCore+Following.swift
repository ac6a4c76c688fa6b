import Mutants

extension RaftCore {
  /// Accepts `node` as the leader of the current term. Returns false if this server itself leads the term.
  func acceptLeader(_ node: NodeID) -> Bool {
    guard role != .leader else {
      actions.append(.refused(.secondLeader, from: node))
      return false
    }
    lastLeaderContact = now
    quickUntil = .zero
    resetElectionTimer()
    if role != .follower || leader != node { follow(node, in: hard.term) }
    return true
  }

  func receivedHeartbeat(_ heartbeat: Heartbeat, from node: NodeID) {
    guard acceptLeader(node) else { return }
    commit(upTo: heartbeat.commit, known: verified)
    if heartbeat.complete == incarnation { confirmLog() }
    guard heartbeat.round > 0 else { return }
    send(
      .heartbeatResponse(HeartbeatResponse(term: hard.term, round: heartbeat.round)), to: node)
  }

  func receivedAppend(_ request: AppendRequest, from node: NodeID) {
    guard acceptLeader(node), !isFenced, !isInstalling else { return }
    // An AppendEntries of an earlier session is still valid. The response must have the number of the latest session,
    // because the leader ignores responses to earlier ones.
    session = max(session, request.session)
    if firstLeaderCommit == nil, request.session == session { firstLeaderCommit = request.commit }
    guard agrees(on: request.previous) else { return reject(request, from: node) }
    let first = firstNew(in: request)
    let hasNew = first <= request.lastIndex
    if hasNew { appendNew(request, from: first) }
    if Mutant.truncatesOnShortAppend.isOn, !hasNew, request.lastIndex < log.lastIndex,
      request.lastIndex > request.previous.index
    {
      truncate(from: request.lastIndex + 1)
    }
    verified = max(verified, request.lastIndex)
    commit(
      upTo: request.commit,
      known: Mutant.commitsToLogEnd.isOn ? log.lastIndex : request.lastIndex)
    if !hasNew || Mutant.acknowledgedBeforeSync.isOn { acknowledge() }
  }

  /// Whether this log has the leader's entry at `position`. Entries removed from its start were committed, so they
  /// match.
  private func agrees(on position: LogPosition) -> Bool {
    position.index <= log.before.index || log.contains(position)
  }

  private func reject(_ request: AppendRequest, from node: NodeID) {
    let previous = request.previous
    let limit = min(previous.index, log.lastIndex)
    let index = log.lastIndex(upTo: limit, ofTermAtMost: previous.term)
    let hint = LogPosition(term: log.term(at: index) ?? 0, index: index)
    let outcome = AppendResponse.Outcome.conflict(previous: previous.index, hint: hint)
    send(
      .appendResponse(
        AppendResponse(
          term: hard.term, session: request.session, outcome: outcome, incarnation: incarnation)),
      to: node)
  }

  /// Index of the first entry in `request` that this log does not have. If it has all, the index after them.
  private func firstNew(in request: AppendRequest) -> UInt64 {
    var index = request.previous.index + 1
    for run in request.runs {
      let end = index + run.count
      while index < end {
        if index <= log.before.index {
          index = min(end, log.before.index + 1)
          continue
        }
        guard log.term(at: index) == run.term else { return index }
        // Skip all entries of this term that the log has. Terms never decrease along a log, so they are adjacent.
        index = max(index, log.lastIndex(upTo: end - 1, ofTermAtMost: run.term)) + 1
      }
    }
    return index
  }

  private func appendNew(_ request: AppendRequest, from first: UInt64) {
    if first <= log.lastIndex { truncate(from: first) }
    var index = request.previous.index + 1
    for run in request.runs {
      let end = index + run.count
      if end > first { log.append(count: end - max(index, first), term: run.term) }
      index = end
    }
    for entry in request.memberships where entry.index >= first {
      memberships.append(entry)
      actions.append(.membershipChanged(entry.membership))
    }
    let ticket = nextTicket(last: log.lastIndex)
    actions.append(.write(first: first, last: log.lastIndex, ticket: ticket))
  }

  /// Removes entries that conflict with the leader's (rule 11). Stops the process if one is committed (rule 13).
  private func truncate(from index: UInt64) {
    require(
      index > commit || Mutant.isAnyOn,
      "\(id) cannot remove entry \(index): entries up to \(commit) are committed")
    guard index > log.before.index else { return }
    log.truncate(from: index)
    durable = min(durable, index - 1)
    verified = min(verified, index - 1)
    commit = min(commit, index - 1)
    reportedCommit = min(reportedCommit, commit)
    for place in writes.indices { writes[place].last = min(writes[place].last, index - 1) }
    actions.append(.truncate(from: index))
    if !Mutant.membershipOutlivesTruncation.isOn, memberships.truncate(from: index) {
      actions.append(.membershipChanged(membership))
    }
  }

  /// Whether this follower may forget its unwritten entries, as a restart would. It has acknowledged none of them. But voters
  /// rely on a process to have all entries of the term that it has led, and an earlier membership may be forgotten.
  package var canForgetUnwritten: Bool {
    role == .follower && durable < log.lastIndex && membershipIndex <= durable
      && log.term(at: durable + 1) ?? 0 > ledTerm
  }

  func forgetUnwritten() {
    require(canForgetUnwritten, "\(id) cannot forget the entries after \(durable)")
    log.truncate(from: durable + 1)
    (verified, commit) = (min(verified, durable), min(commit, durable))
    writes.removeAll()
  }

  /// Raises the commit index to the leader's, but at most to `known`, up to which both logs match (rule 12).
  private func commit(upTo leaderCommit: UInt64, known: UInt64) {
    let index = min(leaderCommit, known)
    guard index > commit else { return }
    commit = index
    memberships.committed(index)
    reportCommit()
  }

  /// Reports to the leader the last index that matches its log and is on this server's disk (rule 6).
  func acknowledge() {
    guard let leader, role == .follower, session > 0 else { return }
    let match = Mutant.acknowledgedBeforeSync.isOn ? verified : min(durable, verified)
    send(
      .appendResponse(
        AppendResponse(
          term: hard.term, session: session, outcome: .matches(match), incarnation: incarnation,
          waivesNotice: waivesNotice)),
      to: leader)
  }
}
