import ClusterProtocol
import CommitLog
import DiskPlanner
import LogState
import Raft

extension StartSearch {
  /// Ends the holds of cursors that keep a majority of the disks full: the largest first, and no more than writes need to
  /// resume. The limits of retention still apply. Nil if that would not free enough.
  func releaseHolds() throws(CommitLogError) -> RetentionResult? {
    let held: RetentionRun = run
    run.firstNeeded = [:]
    defer { run = held }
    // Nil stands for the default log.
    var gains: [(trim: LogTrim?, bytes: UInt64)] = try trims().compactMap { trim in
      guard let old = run.logs[id: trim.change.log]?.start, let new = trim.change.start,
        new.bytes > old.bytes
      else { return nil }
      return (trim, new.bytes - old.bytes)
    }
    let start = try nextStart()
    if let start, start.offset > run.start.offset {
      gains.append((nil, engine.defaultBytes(before: start.offset)))
    }
    gains.sort { $0.bytes > $1.bytes }
    var (count, sum, goal) = (0, UInt64(0), run.bytesToRelease)
    while count < gains.count {
      repeat {
        sum += gains[count].bytes
        count += 1
      } while count < gains.count && sum < goal
      goal = 2 * sum
      let trims = gains[..<count].compactMap(\.trim)
      let chosen = trims.count < count ? start : nil
      var after = run
      after.start = chosen ?? run.start
      for trim in trims { after.logs.apply(trim.change, in: run.applied, at: 0) }
      if try starts.freesSpace(after, since: run) { return .moveStarts(chosen, trims, run.basis) }
    }
    return nil
  }
}

extension LogStarts {
  /// Whether the starts in `after` let retention remove a segment, or let cleaning free as much, or what writes need to resume.
  fileprivate func freesSpace(_ after: RetentionRun, since run: RetentionRun) throws(CommitLogError)
    -> Bool
  {
    let oldest = engine.segmentEnds.first ?? .max
    if try lastUnneeded(run) < oldest, try lastUnneeded(after) >= oldest { return true }
    guard run.packs else { return false }
    let (before, liveness) = (Liveness(run), Liveness(after))
    var freed: UInt64 = 0
    let least = min(run.bytesToRelease, UInt64(engine.options.segmentBytes))
    let packs: [PackSummary] = engine.localPacks.filter {
      $0.isSound && $0.indexes.upperBound < engine.firstIndex
    }
    for file in engine.files(with: packs) where file.last <= run.applied && freed < least {
      // This disk may have room, and so files that the full ones have cleaned already.
      let old = LogFile(
        .sortedPack, file.indexes, bytes: min(file.bytes, try packedBytes(file, before)))
      let new: UInt64 = try packedBytes(file, liveness)
      if new <= old.mostLive(deadOneIn: CleaningPressure.full.deadOneIn),
        meter.room.fits(.smallerPack(new))
      {
        freed += old.bytes - new
      }
    }
    return freed >= least
  }

  private func packedBytes(_ file: LogFile, _ liveness: Liveness) throws(CommitLogError) -> UInt64 {
    var census = Census(from: file.first, liveness, at: .zero)
    try census.count(through: file.last, PieceReader(engine, reach: .disk), liveness)
    return census.liveBytes
  }
}

extension Liveness {
  fileprivate init(_ run: RetentionRun) {
    self.init(
      index: run.applied, asOfIndex: run.applied, lastRemovable: run.start.index, logs: run.logs,
      offsets: min(run.start.offset, run.end)..<run.end, now: run.now)
  }
}
