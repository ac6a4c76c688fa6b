import CommitLog
import Raft

/// Whether a server without packs lacks live records before its first entry. It has dropped them on a full disk, or has
/// installed the snapshot of a server that had (rule 48).
///
/// After any snapshot, records seem to be missing until the entries that have deleted them are applied. So a server
/// checks only when it has caught up.
struct DroppedRecords {
  /// The first commit index that a leader has sent since this server started or installed a snapshot.
  var leaderCommit: UInt64?
  /// Whether that entry and one of the current term have been applied since then.
  var hasCaughtUp = false
  /// The result of the last check, which may have to visit all logs.
  var exist = false
}

extension Replica {
  /// Whether this server packs and removes segments without waiting for dropped records, which spreads their loss.
  /// Only a leader does: if it is alone, or if it needs the space and no member is complete.
  var givesUpDroppedRecords: Bool {
    guard core.role == .leader, core.hasCommittedInTerm else { return false }
    return latest.members.count == 1
      || lacksSpace && latest.members.allSatisfy { isIncomplete($0.id) }
  }

  func checkDroppedRecords() {
    // A server with a full disk cannot catch up.
    dropped.exist =
      mayPack && latest.members.count > 1 && (dropped.hasCaughtUp || isDiskFull)
      && disk.lacksRecords(liveness(at: now))
  }

  func noteLeaderCommit(in request: AppendRequest) {
    guard dropped.leaderCommit == nil, core.isCurrent(request) else { return }
    dropped.leaderCommit = request.commit
  }

  func checkCaughtUp() {
    guard !dropped.hasCaughtUp, core.hasCommittedInTerm,
      core.role == .leader
        || applied.position.term == core.hard.term && committedIndex >= dropped.leaderCommit ?? .max
    else { return }
    dropped.hasCaughtUp = true
    checkDroppedRecords()
  }
}
