import Mutants

/// Snapshots (InstallSnapshot, paper section 7). If a follower needs entries that the leader has removed, the leader
/// sends a snapshot of the replicated state in chunks, and then the entries after it.
extension RaftCore {
  // MARK: Follower

  func receivedSnapshot(_ chunk: SnapshotChunk, from node: NodeID) {
    guard acceptLeader(node), !isFenced else { return }
    session = max(session, chunk.session)
    // Ignore the snapshot if this log already has the snapshot's last entry or a later committed one (rule 21).
    guard needsSnapshot(chunk.position) || Mutant.snapshotOverNewerLog.isOn else {
      verified = max(verified, chunk.position.index)
      return acknowledge()
    }
    guard !isInstalling, chunk.session == session else { return }
    actions.append(.storeSnapshotChunk(chunk))
  }

  /// Whether this log lacks the committed entry with which a snapshot ends.
  package func needsSnapshot(_ position: LogPosition) -> Bool {
    position.index > commit && !log.contains(position)
  }

  /// Whether a snapshot that was received earlier may replace the log now.
  package var mayInstallSnapshot: Bool { role == .follower && !isFenced && !isInstalling }

  func snapshotChunkStored(_ session: UInt64, _ received: UInt64) {
    guard let leader, role == .follower, session == self.session else { return }
    send(
      .snapshotResponse(SnapshotResponse(term: hard.term, session: session, received: received)),
      to: leader)
  }

  /// Continues after a snapshot has durably replaced the log. `position` is the last entry that the snapshot covers.
  func snapshotInstalled(_ position: LogPosition, _ entry: StoredMembership) {
    isInstalling = false
    firstLeaderCommit = nil
    log = LogTerms(before: position)
    durable = position.index
    commit = max(commit, position.index)
    reportedCommit = max(reportedCommit, position.index)
    writes.removeAll()
    if !Mutant.snapshotWithoutMembers.isOn { memberships = MembershipHistory(entry) }
    verified = leader == nil ? 0 : position.index
    actions.append(.membershipChanged(entry.membership))
    acknowledge()
    reportCommit()
  }

  // MARK: Leader

  func receivedSnapshotResponse(_ response: SnapshotResponse, from node: NodeID) {
    guard role == .leader, let place = place(of: node) else { return }
    progress[place].lastResponse = now
    guard response.session == progress[place].session, progress[place].state == .receivingSnapshot
    else { return }
    progress[place].lastAdvance = now
    actions.append(.sendSnapshot(to: node, session: response.session, start: response.received))
  }

  /// Whether the leader is sending `node` a snapshot in this session.
  package func isSendingSnapshot(to node: NodeID, session: UInt64) -> Bool {
    guard role == .leader, let place = place(of: node) else { return false }
    return progress[place].session == session && progress[place].state == .receivingSnapshot
  }

  /// Number of the session in which the leader is sending `node` a snapshot; nil if it is not sending one.
  package func snapshotSession(of node: NodeID) -> UInt64? {
    guard role == .leader, let place = place(of: node), progress[place].state == .receivingSnapshot
    else { return nil }
    return progress[place].session
  }
}
