package import CommitLog
package import DiskPlanner
import LogState
import Mutants
import Synchronization

/// Packs that come from other servers, and live records for them (rule 48). For the thread that packs.
extension MaintenanceExecutor {
  /// Any thread may call this.
  package var coverage: PackCoverage {
    let end: UInt64 = skipsBefore.load(ordering: .relaxed)
    return PackCoverage(
      floor: engine.firstIndex, lastPacked: engine.lastPacked, faults: engine.packFaults,
      skippable: end == 0 ? nil : min(end, engine.tail.commitMark + 1)..<end)
  }

  /// The entries to ask another server for. Those after the packs wait while this server `isPacking` its own segments.
  func nextToFetch(goal: UInt64, isPacking: Bool) -> ClosedRange<UInt64>? {
    guard let wanted = coverage.wanted(goal: goal),
      !isPacking || wanted.lowerBound <= engine.lastPacked
    else {
      draft.take()?.discard()
      return nil
    }
    guard let draft, fits(draft, wanted) else { return wanted }
    return draft.nextIndex...wanted.upperBound
  }

  private func fits(_ draft: PackWriter<D>, _ wanted: ClosedRange<UInt64>) -> Bool {
    draft.firstIndex == wanted.lowerBound && draft.nextIndex <= wanted.upperBound
  }

  /// Adds what another server has sent to the pack that is being fetched, and installs that when it is complete.
  /// - Returns: false if the pieces are invalid. Those that are no longer needed are ignored.
  func store(_ fetched: Pieces, _ run: PackingRun) throws(CommitLogError) -> Bool {
    guard let wanted = coverage.wanted(goal: run.terms.goal),
      fetched.indexes.upperBound <= wanted.upperBound
    else {
      return true
    }
    var fetched = fetched
    fetched.sweep(by: run.liveness.all, engine.options.decoder)
    if fetched.isUnlinked {
      guard featureLevel >= FeatureLevel.sortedPacks else {
        throw .laterVersion(what: "the response of another server", level: FeatureLevel.sortedPacks)
      }
      try engine.raiseFeatureLevel(to: FeatureLevel.sortedPacks)
    }
    if let draft = self.draft, !fits(draft, wanted) || fetched.isUnlinked && !draft.isSorted {
      self.draft.take()?.discard()
    }
    let draft =
      if let draft = self.draft.take() { draft } else {
        try PackWriter(engine, from: wanted.lowerBound, name: "fetched")
      }
    defer { if self.draft == nil { draft.discard() } }
    if Mutant.fetchedCountsAsCurrent.isOn { fetched.asOfIndex = 0 }
    let isValid = fetched.indexes.lowerBound == draft.nextIndex ? try draft.add(fetched) : true
    // A damaged pack still serves its other records, so it is replaced in one step.
    let mayEnd = !engine.localPacks.contains { !$0.isGap && $0.indexes == wanted }
    if draft.nextIndex > wanted.upperBound || draft.isFull && mayEnd {
      try draft.finish()
      try install(finished: draft)
    } else {
      self.draft = draft
    }
    return isValid
  }

  /// Copies live records from a damaged pack to the one that replaces it, up to the next damage. The other servers' packs may be
  /// damaged in other places.
  func storeSoundRecords(_ run: PackingRun) throws(CommitLogError) {
    var previous: UInt64 = 0
    while let pack = engine.localPacks.first(where: { !$0.isSound }), !pack.isGap,
      pack.indexes.upperBound < engine.firstIndex,
      case let next = self.draft.flatMap({ fits($0, pack.indexes) ? $0.nextIndex : nil })
        ?? pack.indexes.lowerBound,
      next > previous,
      case let isKnown = pack.indexes.upperBound <= run.liveness.index,
      case let (reader, rest) = (PieceReader(engine, reach: .disk), next...pack.indexes.upperBound),
      let pieces = try? isKnown
        ? reader.read(rest, keeping: run.liveness.all) : reader.read(rest, where: { _ in true })
    {
      previous = next
      _ = try store(pieces, run)
    }
  }

  /// Puts an empty pack in the place of a missing or damaged one whose records are all dead. Returns what prevents this.
  func closeDeadGaps(_ run: PackingRun) throws(CommitLogError) -> GapContent? {
    func nothing(_ indexes: ClosedRange<UInt64>) -> Pieces {
      Pieces(
        indexes, asOfIndex: run.liveness.index, lacksRemoved: run.liveness.logs.mayHaveRemovals)
    }
    for pack in engine.localPacks
    where !pack.isSound && pack.indexes.upperBound < engine.firstIndex
      && run.liveness.isAllDeleted(pack)
    {
      try write(pack.indexes, nothing)
    }
    // The newest first: later parts lead to the earlier ones.
    for gap in engine.localPacks.filter(\.isGap).map(\.indexes).reversed()
    where gap.upperBound < min(engine.firstIndex, run.liveness.index + 1) {
      if let content = gaps.content(ofGap: gap, run.liveness) { return content }
      try write(gap, nothing)
    }
    return nil
  }

  /// The live records of the first of these entries, for another server; nil if this one does not have them.
  package func pieces(
    _ indexes: ClosedRange<UInt64>, _ liveness: Liveness, maxBytes: Int = 512 << 10
  ) throws(CommitLogError) -> Pieces? {
    // The lock keeps a snapshot from replacing the log between these steps.
    try checkpointer.known.withLock { (_) throws(CommitLogError) in
      guard indexes.lowerBound <= liveness.index,
        indexes.lowerBound > min(engine.evictedThrough, engine.firstIndex - 1),
        indexes.lowerBound >= engine.firstIndex || !missing.lacksRecords(liveness)
      else { return nil }
      if liveness.sorts { try engine.raiseFeatureLevel(to: FeatureLevel.sortedPacks) }
      // The rest of a batch may be too large to send. The receiver cuts it.
      var logs: LiveLogs = liveness.all
      logs.isExact = false
      return try PieceReader(engine, reach: .disk, now: liveness.now).read(
        indexes.lowerBound...min(indexes.upperBound, liveness.index), keeping: logs,
        maxBytes: maxBytes)
    }
  }
}
