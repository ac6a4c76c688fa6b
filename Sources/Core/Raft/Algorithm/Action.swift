/// An instruction from `RaftCore` to the server that runs it. Actions must be carried out in the order returned.
package enum Action: Equatable, Sendable {
  case send(Message, to: NodeID)
  /// Save term and vote durably, then report `Event.hardStateSaved`.
  case saveHardState(HardState)
  /// Remove all log entries from this index on, before any later write.
  case truncate(from: UInt64)
  /// Write the entries `first` to `last` of the AppendEntries in the current event, then report `Event.written`.
  case write(first: UInt64, last: UInt64, ticket: UInt64)
  /// Write this new leader's no-op entry, then report `written`. `RaftCore.log` already contains the entry.
  case writeNoOperation(index: UInt64, term: UInt64, ticket: UInt64)
  /// Send entries to this follower: call `RaftCore.appendPlan` for what to send.
  case replicate(to: NodeID)
  /// Send this follower the snapshot chunk that begins at byte `start`. The follower's response triggers the next one.
  case sendSnapshot(to: NodeID, session: UInt64, start: UInt64)
  /// Append this chunk to the snapshot being received, then report `snapshotChunkStored`. After the last chunk, install
  /// the snapshot: report `installing`, then `snapshotInstalled` or `snapshotFailed`.
  case storeSnapshotChunk(SnapshotChunk)
  /// All entries up to this index are committed and on this server's disk: apply them.
  case commit(UInt64)
  case roleChanged
  case membershipChanged(Membership)
  /// Serve the linearizable read once the entries up to `index` are applied (read index, thesis section 6.4).
  case readReady(id: UInt64, index: UInt64)
  /// Fail the linearizable read: no leader is known, no leader confirmed a read index, or too many reads are waiting.
  case readFailed(id: UInt64)
  /// This server's log, which might have lost entries, is now known to have all that the server acknowledged (rule 32).
  case logConfirmed
  /// `RaftCore` has rejected a message that the server `from` had sent.
  case refused(MessageRejection, from: NodeID)
}

/// The range of log entries that the leader may send to a follower next.
package struct AppendPlan: Equatable, Sendable {
  package let to: NodeID
  package let session: UInt64
  /// The entry before the first one to send (prevLogIndex and prevLogTerm).
  package let previous: LogPosition
  /// Index of the last entry in the leader's log. If it is below `first`, the AppendEntries has no entries.
  package let last: UInt64
  package var first: UInt64 { previous.index + 1 }
}

package enum Role: String, Sendable {
  case follower
  /// Runs a pre-vote: asks the voters whether they would vote for it (thesis section 9.6).
  case preCandidate
  case candidate
  case leader

  /// The synthesized one is an indirect call from other modules, and each turn of a server compares its role many times.
  @inlinable package static func == (left: Role, right: Role) -> Bool {
    switch (left, right) {
    case (.follower, .follower), (.preCandidate, .preCandidate), (.candidate, .candidate),
      (.leader, .leader):
      true
    default: false
    }
  }
}

/// Why this server cannot change the membership now.
package enum RaftRefusal: Error, Equatable, Sendable {
  case notLeader(NodeID?)
  /// The previous membership change is not committed yet.
  case changeInProgress
  /// The leader has not committed an entry of its own term yet (rule 10).
  case notReady
  /// The change adds or removes more than one voter, or leaves no voter.
  case notOneStep
  /// A leadership transfer is in progress.
  case transferring
}
