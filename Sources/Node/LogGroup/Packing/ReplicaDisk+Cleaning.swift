import CommitLog
import DiskPlanner
import Raft
import Synchronization

/// Carries out the steps of `CleaningPlanner`. For the thread that packs.
extension ReplicaDisk {
  /// Takes steps until one has changed a file, or the planner waits.
  func clean(_ run: PackingRun, _ result: inout PackingResult, rest: @escaping () -> Void)
    throws(CommitLogError)
  {
    var layout: DiskLayout = try survey.layout(for: run, coverage)
    if mutant == .packsBeyondApplied {
      layout.terms.applied = max(layout.terms.applied, engine.firstIndex - 1)
    }
    var counted: UInt64 = 0
    // A snapshot that replaces the log moves the floor, and voids the layout.
    while engine.firstIndex == layout.coverage.floor {
      let planner = CleaningPlanner(layout)
      let plan: DiskPlan = planner.next
      guard case .step(let step, let reason) = plan else {
        if layout.mayCount { result.planned = (plan, run.liveness.index) } else { break }
        return survey.end(run, after: plan, layout)
      }
      result.planned = (plan, run.liveness.index)
      do throws(CommitLogError) {
        if try take(step, &layout, run, &result, rest: planner.mayPause(for: reason) ? rest : {}) {
          survey.end(run, after: plan, layout)
          break
        }
      } catch {
        guard case .diskFull = error, step.concernsFloor else { throw error }
        meter.refillReserve()
        (result.failure, layout.isFloorStuck, layout.room) = (error, true, meter.room)
      }
      if case .count(let file) = step { counted += file.rawBytes }
      // Retention waits for the run.
      layout.mayCount = counted < (layout.wantsSpace ? 4 : 1) * run.terms.segmentBytes
    }
    result.goesOn = true
  }

  /// Returns whether the step ends the run. Otherwise `layout` has what the step has found out.
  private func take(
    _ step: DiskStep, _ layout: inout DiskLayout, _ run: PackingRun, _ result: inout PackingResult,
    rest: @escaping () -> Void
  ) throws(CommitLogError) -> Bool {
    var isDone: Bool = true
    switch step {
    case .count(let file):
      layout.note(live: try survey.count(file, run, rest: file.isPack ? rest : {}), of: file)
      return false
    case .copy(let file, let size):
      if try copy(file, size, run, rest: rest), !file.isPack {
        isDone = try removePackedSegment(run, &result)
      }
    case .link(let file):
      layout.terms.mayLink =
        try mutant == .packsGrow ? copy(file, .unlimited, run, rest: rest) : link(file, run)
      guard layout.terms.mayLink else { return false }
      isDone = try removePackedSegment(run, &result)
    case .merge(let left, let right):
      let both = LogFile(left.kind, left.first...right.last, bytes: left.bytes + right.bytes)
      _ = try copy(both, .noLarger, run, rest: rest)
    case .roll:
      let count: Int = engine.segmentCount
      try engine.roll()
      isDone = engine.segmentCount > count
    case .remove: isDone = try removePackedSegment(run, &result)
    case .cut:
      try checkpointed.withLock { (_) throws(CommitLogError) in try engine.cutPacksAtFloor() }
    case .settle:
      try settleMissingRecords(run.liveness)
      isDone = !missing.lacksRecords(run.liveness)
    }
    if !isDone { layout.isFloorStuck = true }
    return isDone
  }

  /// Returns false if the pack has turned out too large, and was given up.
  private func copy(
    _ file: LogFile, _ size: DiskStep.Size, _ run: PackingRun, rest: @escaping () -> Void
  )
    throws(CommitLogError) -> Bool
  {
    // The first pack covers all entries from 1.
    guard case let first = file.isPack ? file.first : engine.lastPacked + 1, first <= file.last
    else { return true }
    let (estimate, most): (UInt64?, UInt64) =
      switch size {
      case .smaller: (file.live.bytes, max(1, file.packBytes) - 1)
      case .noLarger: (nil, file.packBytes)
      case .unlimited: (file.live.bytes, .max)
      }
    guard let bytes = try write(first...file.last, bytes: estimate, atMost: most, run, rest: rest)
    else { return true }
    if size == .smaller { survey.correct(file, to: bytes) } else { survey.noteFutile(file) }
    return false
  }

  /// Returns false if the file system has no hard links.
  private func link(_ segment: LogFile, _ run: PackingRun) throws(CommitLogError) -> Bool {
    if engine.lastPacked < segment.first - 1 { try write(1...segment.first - 1, bytes: 0, run) }
    do throws(CommitLogError) {
      try checkpointed.withLock { (_) throws(CommitLogError) in
        try engine.installAsPack(segment.indexes)
      }
      return true
    } catch {
      guard case .io(_, "link", _) = error else { throw error }
      return false
    }
  }

  /// Removes the oldest segment if packs have its records, and returns whether it has.
  func removePackedSegment(_ run: PackingRun, _ result: inout PackingResult) throws(CommitLogError)
    -> Bool
  {
    let removed = try removeSegment(applied: run.liveness.index) {
      (mayRemove) throws(CommitLogError) in
      try engine.removePackedSegment(mayRemove)
    }
    guard let removed else { return false }
    result.removed = (removed.last, removed.step.bytes + (result.removed?.bytes ?? 0))
    result.goesOn = true
    return true
  }
}
