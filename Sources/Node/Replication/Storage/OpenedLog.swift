import ClusterProtocol
package import LogState
import Mutants
import Raft
package import CommitLog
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

  /// The state before the first entry of a log that is complete or was written by a single server.
  func initialState(members: [Member]) -> ReplicatedState {
    var first = LogTail()
    first.nextIndex = firstIndex
    first.lastTerm = termBefore
    first.nextOffset = firstOffset
    // A log of an earlier version or from a backup may start after offset 0, even in the middle of its first segment.
    // Without a start, the earlier records would count as missing.
    let served = offsets.lowerBound
    let start =
      served > 0 ? LogStart(offset: served, index: firstIndex - 1, cause: .request) : LogStart()
    return ReplicatedState(tail: first, members: members, start: start)
  }

  /// Updates `state` with the log's entries after it, up to the entry `index`.
  func advance(_ state: inout ReplicatedState, through index: UInt64) throws(CommitLogError) {
    guard state.position.index < index else { return }
    var next = state
    try entries(from: state.tail.nextIndex, through: index) { next.apply($0) }
    state = next
  }

  /// Reads entries and passes each to `body`: the header, and if the entry has no client records also the body.
  package func entries(
    from first: UInt64, through last: UInt64,
    _ body: (PendingEntry) throws(CommitLogError) -> Void
  ) throws(CommitLogError) {
    try headers(from: first, through: last) { (header) throws(CommitLogError) in
      if let error = header.unknownKind { throw error }
      var entry = PendingEntry(header: header)
      if header.kind == .parts { entry.parts = try parts(of: header) }
      if header.controlBytes > 0 { entry.body = try control(of: header, entry.parts) }
      if let error = entry.invalidRemoval { throw error }
      try body(entry)
    }
  }
}
