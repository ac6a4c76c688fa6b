import CommitLog
import DiskPlanner
import LogState
import Mutants
import Raft
import Synchronization

/// Packing: the live records of old segments are copied to packs, so that a log that is kept long does not keep the dead
/// records of others on disk (docs/internals/storage.md#packs). One thread calls these methods, but not the disk thread.
extension MaintenanceExecutor {
  /// - Parameter rest: called often during work that can wait. It may sleep.
  package func pack(_ run: PackingRun, rest: @escaping () -> Void = {}) -> PackingResult {
    defer { meter.refillReserve() }
    var result = PackingResult(
      hasDroppedFetched: run.fetched != nil, hasMadeChange: run.change == nil ? nil : false)
    do throws(CommitLogError) {
      // A pack is not read until the entries that have deleted what it lacks count as committed. This makes them count at
      // once after a restart; if the disk is too full for it, they count when a leader has said so.
      try engine.saveCommitMark(run.liveness.index)
      if !Mutant.packsByUncommittedRemovals.isOn { engine.liveLogs = run.liveness.all }
      // A `StateAhead` may have a higher level than this log.
      if run.liveness.sorts { try engine.raiseFeatureLevel(to: FeatureLevel.sortedPacks) }
      do throws(CommitLogError) {
        if let change = run.change { try make(change, run, &result) }
        if let fetched = run.fetched, try !store(fetched, run) { throw .invalidPieces }
        result.hasDroppedFetched = false
        try storeSoundRecords(run)
        if run.isStalled, !run.liveness.isAhead { result.gapContent = try closeDeadGaps(run) }
      } catch {
        guard case .diskFull = error else { throw error }
        // Cleaning may make the space.
        result.failure = error
      }
      if run.knowsDeletions {
        try settleMissingRecords(run.liveness)
        try restoreDefaultStart(run.liveness)
      }
      if case .evict = run.change, result.hasMadeChange == true {
        // The run's pressure is out of date.
        result.goesOn = true
      } else {
        try clean(run, &result, rest: run.fetched == nil ? rest : {})
      }
    } catch {
      (result.failure, result.planned) = (error, (.wait(.retry), run.liveness.index))
    }
    if let skip = run.skip, !result.goesOn {
      do throws(CommitLogError) { result.goesOn = try prepare(skip, run) } catch {
        result.failure = result.failure ?? error
      }
    }
    if run.terms.sweep > 0 { sweeper.review(run, meter.room, after: result.failure) }
    let isPacking: Bool = result.goesOn && result.planned?.plan != .wait(.nextRun)
    result.wanted = nextToFetch(goal: run.terms.goal, isPacking: isPacking)
    return result
  }

  /// Opens a gap if live records are missing before the log's first entry.
  func settleMissingRecords(_ liveness: Liveness) throws(CommitLogError) {
    try checkpointer.known.withLock { (_) throws(CommitLogError) in
      if try missing.needsGap(liveness) { try engine.openGap(from: liveness.offsets.lowerBound) }
    }
  }

  /// Version 1.0 may have fetched records of the default log without serving them again. Checks that once.
  private func restoreDefaultStart(_ liveness: Liveness) throws(CommitLogError) {
    guard !hasCheckedStart, engine.lastPacked > 0, (try? engine.checkPacksReadable()) != nil
    else { return }
    try checkpointer.known.withLock { (_) throws(CommitLogError) in
      guard liveness.index >= engine.firstIndex - 1 else { return }
      try engine.lowerStart(to: liveness.offsets.lowerBound)
    }
    hasCheckedStart = true
  }

  /// Writes and installs the pack of these entries.
  /// - Parameters:
  ///   - bytes: an estimate of its size, if it may use the reserve.
  ///   - most: a sorted pack is given up if it is larger. Only writing it tells how well it compresses.
  ///   - isSweep: whether no dead record may stay in order to save space.
  @discardableResult
  func write(
    _ indexes: ClosedRange<UInt64>, bytes: UInt64?, atMost most: UInt64 = .max,
    isSweep: Bool = false, _ run: PackingRun,
    rest: @escaping () -> Void = {}
  ) throws(CommitLogError) -> DiskStep.Outcome {
    let liveness = run.liveness
    require(
      indexes.upperBound <= liveness.asOfIndex || Mutant.isAnyOn,
      "what is live in the entries \(indexes) is not known as of entry \(liveness.asOfIndex)")
    // An earlier step of this run may have used the reserve.
    meter.refillReserve()
    let reader = PieceReader(
      engine, reach: .disk, now: liveness.now, prefersPacks: true, sharesCache: false)
    var (logs, least): (LiveLogs, UInt64) = (liveness.all, .max)
    // Retention may have removed whole segments by the later state, and the first pack covers their entries.
    let earlier: LiveLogs? = run.applied.flatMap { missing.lacksRecords($0) ? nil : $0.all }
    let hasRemovals: Bool = liveness.logs.mayHaveRemovals
    if Mutant.stateAheadCountsAsApplied.isOn { logs.asOfIndex = liveness.index }
    if Mutant.cutCountsAsCurrent.isOn, hasRemovals { logs.asOfIndex = 0 }
    // The rest of a batch can take more space than the batch.
    for cutsBatches in (hasRemovals || liveness.isExact) && !isSweep ? [true, false] : [true] {
      logs.isExact = isSweep || cutsBatches && liveness.isExact
      func fill(_ writer: PackWriter<D>) throws(CommitLogError) -> UInt64 {
        writer.pace(by: rest)
        try writer.add(through: indexes.upperBound) { (next) throws(CommitLogError) in
          try reader.read(next, keeping: logs, earlier: earlier, cutsBatches: cutsBatches)
        }
        try writer.finish()
        least = min(least, writer.bytes)
        return writer.bytes
      }
      var size: UInt64? = bytes
      // A file of the reserve must have the exact size.
      if let bytes, reader.sorts,
        !meter.room.fits(.optionalPack(most == .max ? bytes : most))
      {
        let exact: UInt64 = try fill(PackWriter(engine, from: indexes.lowerBound, to: nil))
        guard most == .max || exact <= most && meter.room.fits(.smallerPack(exact))
        else { continue }
        size = exact
      }
      let writer = try PackWriter(
        engine, from: indexes.lowerBound, name: "packed", bytes: size,
        prefersReserve: run.terms.pressure == .full)
      defer { writer.discard() }
      guard try fill(writer) <= most || !writer.isSorted else { continue }
      try install(finished: writer)
      return .done
    }
    return .tooLarge(least)
  }

  /// Writes and installs the pack of what `read` returns of these entries, whatever its size.
  func write(
    _ indexes: ClosedRange<UInt64>, _ read: (ClosedRange<UInt64>) throws(CommitLogError) -> Pieces
  ) throws(CommitLogError) {
    let writer = try PackWriter(engine, from: indexes.lowerBound, name: "packed")
    defer { writer.discard() }
    try writer.add(through: indexes.upperBound, read)
    try writer.finish()
    try install(finished: writer)
  }

  func install(finished writer: PackWriter<D>) throws(CommitLogError) {
    survey.forget(packAt: writer.firstIndex)
    // If a snapshot has replaced the log meanwhile, the pack may no longer fit. The next run sees what is to do then.
    _ = try exclusively(engine.install(writer))
  }
}
