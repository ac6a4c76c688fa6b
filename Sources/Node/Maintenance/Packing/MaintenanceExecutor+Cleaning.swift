import CommitLog
import DiskPlanner
import Mutants

/// Carries out the steps of `CleaningPlanner`. For the thread that packs.
extension MaintenanceExecutor {
  /// Takes steps until one has changed a file, or the planner waits.
  func clean(_ run: PackingRun, _ result: inout PackingResult, rest: @escaping () -> Void)
    throws(CommitLogError)
  {
    var layout: DiskLayout = try survey.layout(for: run, coverage)
    if run.terms.sweep > 0 { sweeper.describe(&layout.files, engine.localPacks, run) }
    if Mutant.packsBeyondApplied.isOn {
      layout.terms.applied = max(layout.terms.applied, engine.firstIndex - 1)
    }
    // A snapshot that replaces the log moves the floor, and voids the layout.
    while engine.firstIndex == layout.coverage.floor {
      let planner = CleaningPlanner(layout)
      let plan: DiskPlan = planner.next
      result.planned = (plan, run.liveness.index)
      guard case .step(let step, let reason) = plan else {
        result.goesOn = result.goesOn || plan == .wait(.nextRun)
        return survey.end(run, after: plan, layout)
      }
      var outcome: DiskStep.Outcome = .stuck
      do throws(CommitLogError) {
        outcome = try take(step, run, &result, rest: planner.mayPause(for: reason) ? rest : {})
      } catch {
        guard case .diskFull = error, step.concernsFloor else { throw error }
        meter.refillReserve()
        (result.failure, layout.room) = (error, meter.room)
      }
      if layout.goesOn(after: outcome) { continue }
      survey.end(run, after: plan, layout)
      break
    }
    result.goesOn = true
  }

  private func take(
    _ step: DiskStep, _ run: PackingRun, _ result: inout PackingResult, rest: @escaping () -> Void
  ) throws(CommitLogError) -> DiskStep.Outcome {
    switch step {
    case .count(let file):
      return .counted(file, try survey.count(file, run, rest: file.isPack ? rest : {}))
    case .copy(let file, let size):
      let outcome: DiskStep.Outcome = try copy(file, size, run, rest: rest)
      return try outcome == .done && !file.isPack
        ? take(.remove, run, &result, rest: rest) : outcome
    case .sweep(let file):
      let outcome: DiskStep.Outcome = try sweep(file, run, rest: rest)
      return try outcome == .done && !file.isPack
        ? take(.remove, run, &result, rest: rest) : outcome
    case .link(let file):
      if Mutant.packsGrow.isOn {
        return try take(.copy(file, .unlimited), run, &result, rest: rest)
      }
      return try link(file, run) ? take(.remove, run, &result, rest: rest) : .noHardLinks
    case .merge(let left, let right):
      let both = LogFile(left.kind, left.first...right.last, bytes: left.bytes + right.bytes)
      return try copy(both, .noLarger, run, rest: rest)
    case .roll:
      let count: Int = engine.segmentCount
      try engine.roll()
      return engine.segmentCount > count ? .done : .stuck
    case .remove: return try removePackedSegment(run, &result) ? .done : .stuck
    case .cut:
      try exclusively(engine.cutPacksAtFloor())
      return .done
    case .settle:
      try settleMissingRecords(run.liveness)
      return missing.lacksRecords(run.liveness) ? .stuck : .done
    }
  }

  private func copy(
    _ file: LogFile, _ size: DiskStep.Size, _ run: PackingRun, rest: @escaping () -> Void
  ) throws(CommitLogError) -> DiskStep.Outcome {
    // The first pack covers all entries from 1.
    let first: UInt64 = file.isPack ? file.first : engine.lastPacked + 1
    guard first <= file.last else { return .stuck }
    let (estimate, most): (UInt64?, UInt64) =
      switch size {
      case .smaller: (file.live.bytes, max(1, file.packBytes) - 1)
      case .noLarger: (nil, file.packBytes)
      case .compressed: (file.packBytes, file.mostLive(deadOneIn: CleaningPressure.high.deadOneIn))
      case .unlimited: (file.live.bytes, .max)
      }
    let outcome = try write(first...file.last, bytes: estimate, atMost: most, run, rest: rest)
    if case .tooLarge(let bytes) = outcome { survey.note(file, size, took: bytes) }
    return outcome
  }

  private func sweep(_ file: LogFile, _ run: PackingRun, rest: @escaping () -> Void)
    throws(CommitLogError) -> DiskStep.Outcome
  {
    if file.isPack, try sweeper.check(packWith: file.last, run.liveness) { return .done }
    let first: UInt64 = file.isPack ? file.first : engine.lastPacked + 1
    guard first <= file.last else { return .stuck }
    let outcome: DiskStep.Outcome = try write(
      first...file.last, bytes: file.packBytes,
      atMost: meter.room.letsGrow(file) ? .max : file.packBytes,
      isSweep: true, run, rest: rest)
    if case .tooLarge(let bytes) = outcome {
      sweeper.note(file, needs: max(1, bytes), at: run.began)
    } else {
      try sweeper.check(packWith: file.last, run.liveness, isRewritten: true)
    }
    return outcome
  }

  /// Returns false if the file system has no hard links.
  private func link(_ segment: LogFile, _ run: PackingRun) throws(CommitLogError) -> Bool {
    if engine.lastPacked < segment.first - 1 { try write(1...segment.first - 1, bytes: 0, run) }
    do throws(CommitLogError) {
      try exclusively(engine.installAsPack(segment.indexes))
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
    let removed = try checkpointer.removeSegment(applied: run.liveness.index) {
      (mayRemove) throws(CommitLogError) in
      try engine.removePackedSegment(mayRemove)
    }
    guard let removed else { return false }
    result.removed = (removed.last, removed.step.bytes + (result.removed?.bytes ?? 0))
    result.goesOn = true
    return true
  }
}
