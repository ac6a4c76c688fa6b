package import ClusterProtocol
package import CommitLog
package import LogState
import Maintenance
import Raft

/// Repairs a log that has no intact checkpoint, with the state of another server. Until then, this server does not know
/// the members and must not vote.
extension LogEngine {
  /// The request for another server's state. `Checkpointer.answer` answers it.
  package var stateRequest: StateRequest {
    StateRequest(identity, firstIndex: firstIndex - 1, lastIndex: tail.commitMark)
  }

  /// Saves another server's state as this log's checkpoint, or to replace the log at the next start; durable on return.
  ///
  /// - Returns: false if the state does not fit this log.
  package func install(_ state: ReplicatedState) throws(CommitLogError) -> Bool {
    guard !state.members.isEmpty, state.position.index >= firstIndex - 1 else { return false }
    if try contains(state.position) {
      try checkpoints.write(state)
      return true
    }
    // This log lacks the state's last entry, a committed one: the next start replaces the log with the state (rule 21).
    guard state.position.index > tail.commitMark else { return false }
    try checkpoints.snapshot.write(state)
    return true
  }
}

/// Repairs a segment with damaged entries of which no copy is left, because the other servers have removed theirs.
/// Another server's state replaces all entries up to the damage. The later entries are kept.
extension FolderRepairer {
  /// What `goOn` did with the replicated state that another server sent.
  package enum StateUse: Sendable {
    /// The log cannot continue from the state, and is unchanged.
    case refused
    /// The log now starts right after the last entry that the state includes. The later entries were kept.
    case begunBehind
    /// The log has no later entries to keep. The next start replaces the whole log with the state.
    case replaced
  }

  /// The request for the earliest state from which this log can continue without the damaged entries of `fault`.
  package func stateRequest(behind fault: SegmentFault) throws(CommitLogError) -> StateRequest {
    let index = try requiredSnapshotIndex(of: fault)
    return StateRequest(identity, firstIndex: index, lastIndex: index)
  }

  /// Makes the next start continue from another server's state. Later entries in this log are kept, because they may be
  /// the last copy of acknowledged records.
  package func goOn(from state: ReplicatedState) throws(CommitLogError) -> StateUse {
    guard !state.members.isEmpty else { return .refused }
    let checkpoints = Checkpoints(folder: logFolder, disk: disk)
    let (index, term) = (state.position.index, state.position.term)
    let isBegun = try begin(behind: index, term: term, isPacked: state.isPacked) {
      () throws(CommitLogError) in
      try checkpoints.write(state)
    }
    if isBegun { return .begunBehind }
    // The next start reads the possible loss from the old log, then replaces the log with this state (rule 21).
    try markInDoubt(behind: index)
    try checkpoints.snapshot.write(state)
    return .replaced
  }
}
