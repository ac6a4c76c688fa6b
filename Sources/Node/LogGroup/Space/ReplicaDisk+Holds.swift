import CommitLog
import Raft

extension ReplicaDisk {
  /// Ends the holds of cursors that keep a majority of the disks full: the largest first, and no more than writes need to
  /// resume. The limits of retention still apply. Nil if that would not free a segment.
  func releaseHolds(_ run: RetentionRun) throws(CommitLogError) -> RetentionResult? {
    var unheld = run
    (unheld.hold, unheld.firstNeeded) = (nil, [:])
    let segment = UInt64(engine.options.segmentBytes)
    // Nil stands for the default log.
    var gains: [(trim: LogTrim?, bytes: UInt64)] = try trims(unheld).compactMap { trim in
      guard let old = run.logs[id: trim.change.log]?.start, let new = trim.change.start,
        new.bytes > old.bytes
      else { return nil }
      return (trim, new.bytes - old.bytes)
    }
    let start = try nextStart(unheld)
    if let start, start.offset > run.start.offset {
      gains.append((nil, engine.defaultBytes(before: start.offset)))
    }
    gains.sort { $0.bytes > $1.bytes }
    var (count, sum) = (0, UInt64(0))
    // A log that holds little keeps its records beside one that holds much.
    while count < gains.count, sum < run.bytesToRelease, gains[count].bytes >= gains[0].bytes / 16 {
      sum += gains[count].bytes
      count += 1
    }
    let trims = gains[..<count].compactMap(\.trim)
    let chosen = trims.count < count ? start : nil
    guard sum >= segment else { return nil }
    if !run.packs, try !freesOldestSegment(chosen, trims, run) { return nil }
    return .moveStarts(chosen, trims, run.basis)
  }

  private func freesOldestSegment(_ start: LogStart?, _ trims: [LogTrim], _ run: RetentionRun)
    throws(CommitLogError) -> Bool
  {
    var after = run
    after.start = start ?? run.start
    for trim in trims { after.logs.apply(trim.change, in: run.applied, at: 0) }
    return try lastUnneeded(after) >= engine.segmentEnds.first ?? .max
  }
}
