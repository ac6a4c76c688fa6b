import ClusterProtocol
import LogState
import Maintenance
import Mutants
import Raft
import CommitLog
import Protobuf

/// What a starting replica reads from its log: the state as of the last entry known to be committed, and later entries.
struct OpenedLog {
  var start: RaftCore.Start
  var applied: ReplicatedState
  var pending: [PendingEntry] = []
  /// An earlier state, from which the next checkpoint is computed.
  let checkpointed: ReplicatedState

  init<D: Disk>(
    _ engine: LogEngine<D>, initialMembers: [Member]
  ) throws(CommitLogError) {
    let tail = engine.tail
    let log = try engine.logTerms()
    let checkpoints = engine.checkpoints
    let known = try checkpoints.latest(in: log.before.index...log.lastIndex, of: engine)
    let atStop = try checkpoints.read(checkpoints.ofStop, of: engine)
    // The initial members are no longer valid if the log's first entries were removed.
    let isWhole = log.before == .start || Mutant.stateFallsBackToInitialMembers.isOn
    let initial = isWhole ? engine.initialState(members: initialMembers) : nil
    guard let checkpointed = known ?? initial ?? atStop else {
      throw checkpoints.missing(before: log.firstIndex)
    }
    self.checkpointed = checkpointed
    var applied = checkpointed
    if let atStop, atStop.position > applied.position { applied = atStop }
    let start = applied.tail.nextIndex
    var memberships = [
      StoredMembership(
        index: start - 1, membership: MembersEntry(applied.members).membership)
    ]
    // The mark may include `RaftCore.changeByOnlyVoter`, which no majority has yet. Every later leader commits it.
    let commit = max(tail.commitMark, start - 1)
    var pending: [PendingEntry] = []
    try engine.entries(from: start, through: tail.nextIndex - 1) {
      (entry) throws(CommitLogError) in
      let index = entry.header.index
      if entry.header.kind == .configuration {
        memberships.append(
          StoredMembership(index: index, membership: try OpenedLog.members(of: entry).membership))
      }
      if index <= commit { applied.apply(entry) } else { pending.append(entry) }
    }
    self.applied = applied
    self.pending = pending
    // If there is a checkpoint for a later entry than the log's last, a repair has cut committed entries.
    let hasLost = try checkpoints.lastIndex() >= tail.nextIndex
    self.start = RaftCore.Start(
      hard: HardState(), log: log, memberships: memberships, commit: commit,
      floor: LogPosition(term: log.term(at: commit) ?? 0, index: commit),
      isInDoubt: try engine.isTailInDoubt || hasLost)
  }

  private static func members(of entry: PendingEntry) throws(CommitLogError) -> MembersEntry {
    do {
      return try MembersEntry(serialized: entry.body)
    } catch {
      throw .corrupt(
        file: "entry \(entry.header.index)", position: 0, offset: entry.header.baseOffset,
        what: "the list of members cannot be parsed: \(error)")
    }
  }
}

extension LogEngine {
  func logTerms() throws(CommitLogError) -> LogTerms {
    let (before, runs) = try terms()
    var log = LogTerms(before: LogPosition(term: before.term, index: before.index))
    for (place, run) in runs.enumerated() {
      let end = place + 1 < runs.count ? runs[place + 1].firstIndex : tail.nextIndex
      log.append(count: end - run.firstIndex, term: run.term)
    }
    return log
  }
}
