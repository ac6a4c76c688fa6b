import CommitLog
import LogState
import Raft
import Synchronization

/// A log without packs may lack live records before its first entry: version 1.0 dropped some on a full disk, and its snapshots
/// pass that on. Once that is certain, these entries become a gap, which is fetched like a missing pack (rule 48).
extension Replica {
  /// Whether the other members can send the live records of removed entries.
  var mayFetch: Bool { applied.featureLevel >= FeatureLevel.packs && latest.members.count > 1 }

  package var livenessIfPacking: Liveness? { mayFetch ? liveness(at: now) : nil }

  /// Updates `packing.mayLackRecords`. It is stored because this may visit all logs.
  func checkMissingRecords() {
    // The disk thread may have replaced the log already.
    guard !core.isInstalling else { return }
    packing.note(mayLackRecords: mayFetch && disk.lacksRecords(liveness(at: now)))
  }

  /// Whether this server has applied all that was committed when it started, or got its last snapshot. Until then, later
  /// entries may delete the records that it lacks.
  var knowsDeletions: Bool {
    ahead.state == nil && applied.position.term == core.hard.term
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

  /// Ends the suspicion of `lacksRecords`: by a gap, or because nothing is missing. The start of a truncated log names an
  /// earlier entry than its first record's, until a leader that has this record corrects it.
  func settleMissingRecords(_ liveness: Liveness) throws(CommitLogError) {
    // The lock keeps a snapshot from replacing the log meanwhile.
    try checkpointed.withLock { (_) throws(CommitLogError) in
      guard lacksRecords(liveness), liveness.index >= engine.firstIndex - 1 else { return }
      var isMissing = liveness.isAhead || liveness.offsets.lowerBound < engine.firstOffset
      let reader = LogReader(engine)
      for log in liveness.logs.all where !isMissing && !log.offsets.isEmpty {
        isMissing = try missing(of: log, reader) != nil
      }
      guard isMissing else { return completeFrom.store(engine.firstIndex, ordering: .relaxed) }
      try engine.openGap(from: liveness.offsets.lowerBound)
    }
  }

  /// Version 1.0 may have fetched records of the default log without serving them again. Checks that once.
  func restoreDefaultStart(_ liveness: Liveness) throws(CommitLogError) {
    guard !packing.hasCheckedStart, engine.lastPacked > 0, (try? engine.checkPacksReadable()) != nil
    else { return }
    try checkpointed.withLock { (_) throws(CommitLogError) in
      guard liveness.index >= engine.firstIndex - 1 else { return }
      try engine.lowerStart(to: liveness.offsets.lowerBound)
    }
    packing.hasCheckedStart = true
  }

  /// The default log's first live record on this disk.
  func firstStoredOffset(from start: UInt64) -> UInt64 { max(start, engine.firstOffset) }
}
