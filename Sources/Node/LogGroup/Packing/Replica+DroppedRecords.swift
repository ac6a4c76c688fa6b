import CommitLog
import Raft
import Synchronization

/// Whether a server without packs lacks live records before its first entry, as it can after a full disk (rule 48).
enum DroppedRecords {
  case nothing
  /// Entries that this server has not applied yet may delete the missing records, as they do after a snapshot. It counts as
  /// down, but raises no alarm.
  case possible
  case certain
}

extension Replica {
  package var livenessIfPacking: Liveness? { mayPack ? liveness(at: now) : nil }

  /// Updates `dropped`. It is stored because this may visit all logs.
  func checkDroppedRecords() {
    // The disk thread may have replaced the log already.
    guard !core.isInstalling else { return }
    guard mayPack, latest.members.count > 1, disk.lacksRecords(liveness(at: now)) else {
      return dropped = .nothing
    }
    dropped = knowsDeletions ? .certain : .possible
  }

  /// Whether this server has applied all that was committed when it started, or got its last snapshot.
  var knowsDeletions: Bool {
    dropped == .certain
      || applied.position.term == core.hard.term
        && (core.role == .leader || committedIndex >= core.firstLeaderCommit ?? .max)
  }
}

extension ReplicaDisk {
  /// Whether records may be missing that are live as far as this server knows, without a gap in the packs to say so.
  /// Reads nothing from the disk; any thread may call this.
  func lacksRecords(_ liveness: Liveness) -> Bool {
    let first = engine.firstIndex
    return engine.lastPacked == 0 && liveness.lastRemovable < first - 1
      && completeFrom.load(ordering: .relaxed) != first
      && (liveness.logs.lastUnneeded < first - 1
        || liveness.offsets.lowerBound < engine.firstOffset)
  }

  /// One of the logs whose records `lacksRecords` suspects to be missing. If there is none, that is false from now on: the
  /// start of a truncated log names an earlier entry than its first record's, until a leader that has this record corrects it.
  func findDroppedRecords(_ liveness: Liveness) throws(CommitLogError) -> LostRecords? {
    guard lacksRecords(liveness) else { return nil }
    // The lock keeps a snapshot from replacing the log meanwhile.
    return try checkpointed.withLock { (_) throws(CommitLogError) in
      guard liveness.index >= engine.firstIndex - 1 else { return nil }
      if liveness.offsets.lowerBound < engine.firstOffset { return ("default", engine.firstOffset) }
      let reader = PartReader(engine)
      for log in liveness.logs.all where !log.offsets.isEmpty {
        if let missing = try missing(of: log, reader) { return (log.name, missing.endOffset) }
      }
      completeFrom.store(engine.firstIndex, ordering: .relaxed)
      return nil
    }
  }

  /// Nil if its checkpoint is missing or damaged.
  func stateBeforeFirstEntry() throws(CommitLogError) -> ReplicatedState? {
    try checkpointed.withLock { (_) throws(CommitLogError) in
      do throws(CommitLogError) {
        return try engine.checkpoints[engine.firstIndex - 1].read()
      } catch {
        guard error.isDamage else { throw error }
        return nil
      }
    }
  }

  /// The limit that deletes the default log's dropped records; nil if they are kept. Named logs use `missing(of:)` instead.
  func expiryOfDropped(_ run: RetentionRun) throws(CommitLogError) -> LogStart.Cause? {
    let (limits, end) = (run.retention, engine.firstOffset)
    guard run.hold?.offset ?? .max >= end else { return nil }
    if limits.bytes > 0, engine.defaultBytes >= limits.bytes { return .bytes }
    guard limits.age > 0 else { return nil }
    if let last = droppedByAge.withLock({ $0 }), last.endOffset >= end,
      last.ageLimit >= limits.age
    {
      return .age
    }
    // After a restart, only the last removed entry tells their age. It may be a newer one of another log.
    guard let state = run.beforeFirst, state.tail.nextOffset >= end,
      state.tail.lastLogTime < limits.oldestTime(at: run.now)
    else { return nil }
    return try state.position.index <= lastIndex(olderThan: limits.age, run) ? .age : nil
  }

  /// Serves dropped records of the default log again when they have been fetched. Only that log has a start in the engine.
  func restoreDefaultStart(_ run: PackingRun) throws(CommitLogError) {
    guard engine.lastPacked > 0 else { return packing.hasDropped = run.dropped != .nothing }
    guard packing.hasDropped, (try? engine.checkPacksReadable()) != nil else { return }
    try checkpointed.withLock { (_) throws(CommitLogError) in
      guard run.liveness.index >= engine.firstIndex - 1 else { return }
      try engine.lowerStart(to: run.liveness.offsets.lowerBound)
    }
    packing.hasDropped = false
  }

  /// The default log's first live record on this disk. It can be before the first that is served, if a restart has
  /// interrupted the fetching of dropped records.
  func firstStoredOffset(from start: UInt64) -> UInt64 { max(start, engine.firstOffset) }
}
