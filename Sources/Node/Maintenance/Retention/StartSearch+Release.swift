import ClusterProtocol
import CommitLog
import LogState
import Mutants

/// Ends the holds of cursors and groups, so that they do not fill the disks. `SpaceControl.bytesToRelease` says when.
///
/// Consumers lose their hold in the order of their last progress, the longest idle one first, until the records that only they
/// have kept are enough. A consumer that has no position in a partition counts as idle there for ever. The limits of retention
/// still apply, and so do the holds of all other consumers. The consumers themselves stay, and get `OFFSET_TRUNCATED`.
extension StartSearch {
  /// The new starts without some holds, and the size of the records before them.
  private struct Release {
    var start: LogStart?
    var trims: [LogTrim] = []
    var bytes: UInt64 = 0
  }

  /// Nil if all holds together keep too little to matter.
  func releaseHolds() throws(CommitLogError) -> RetentionResult? {
    var chosen: Release = try release(idleBefore: .max)
    guard chosen.bytes >= min(run.bytesToRelease, UInt64(engine.options.segmentBytes)) else {
      return nil
    }
    let goal: UInt64 = min(run.bytesToRelease, chosen.bytes / 2)
    let consumers: MemberHolds = run.basis.members
    var lastMoves: Set<UInt64> = Set(consumers.cursors.sorted.map(\.updated))
    for group in consumers.groups.all { lastMoves.insert(group.updated) }
    var times: ArraySlice<UInt64> = lastMoves.sorted()[...]
    while !times.isEmpty, !Mutant.allHoldsEndAtOnce.isOn {
      let middle: Int = times.startIndex + times.count / 2
      let found: Release = try release(idleBefore: times[middle])
      if found.bytes >= goal { chosen = found }
      times = found.bytes >= goal ? times[..<middle] : times[(middle + 1)...]
    }
    return .moveStarts(chosen.start, chosen.trims, run.basis)
  }

  private func release(idleBefore time: UInt64) throws(CommitLogError) -> Release {
    let held: RetentionRun = run
    defer { run = held }
    let consumers: MemberHolds = held.basis.members
    run.firstNeeded = consumers.cursors.firstNeeded(activeSince: time)
    for group in consumers.groups.all where group.updated >= time {
      group.addNeeds(to: &run.firstNeeded, start: held.start, logs: held.logs)
    }
    run.basis.groups = GroupHolds(consumers.groups, activeSince: time)
    addHolds(ofMembers: false)
    // Idle groups, too, must be able to tell what they have lost.
    run.basis = held.basis

    var gains: [Release] = try trims().compactMap { (trim: LogTrim) -> Release? in
      guard let old = held.logs[id: trim.change.log]?.start, let new = trim.change.start,
        new.bytes > old.bytes
      else { return nil }
      return Release(trims: [trim], bytes: new.bytes - old.bytes)
    }
    if let start = try nextStart(), start.offset > held.start.offset {
      gains.append(Release(start: start, bytes: engine.defaultBytes(before: start.offset)))
    }
    // Logs that would give next to nothing keep their records: together they have less than a sixteenth.
    let least: UInt64 = gains.reduce(0) { $0 + $1.bytes } / UInt64(16 * max(1, gains.count))
    var sum: Release = Release()
    for gain in gains where gain.bytes >= least {
      sum.start = gain.start ?? sum.start
      sum.trims += gain.trims
      sum.bytes += gain.bytes
    }
    return sum
  }
}
