import CommitLog
import LogState
import Raft
import Synchronization

/// How much a server needs disk space.
enum CleaningPressure: Comparable, Sendable {
  case none
  /// Free space is low, or the files take much more than the live records.
  case low
  /// Records are about to be refused.
  case high
  case full

  /// A file is worth copying if one part in so many of it is dead. Files that free more come first.
  var divisors: ArraySlice<UInt64> {
    // One literal: see scripts/check/literals.sh.
    let all: [UInt64] = [2, 16, 128]
    return switch self {
    case .none: all[..<0]
    case .low: all[..<1]
    case .high: all[..<2]
    case .full: all[...]
    }
  }

  func isWorthCopying(_ live: UInt64, of bytes: UInt64) -> Bool {
    divisors.contains { live + max(1, bytes / $0) <= bytes }
  }
}

/// A pack or segment that a smaller pack could replace.
private struct Candidate {
  enum Kind { case pack, segment, openSegment }

  let kind: Kind
  let indexes: ClosedRange<UInt64>
  /// Without the header that a pack has.
  let bytes: UInt64

  func mostLiveBytes(deadOneIn divisor: UInt64) -> UInt64 {
    bytes - min(bytes, max(1, bytes / divisor))
  }
}

/// Cleaning: which file gives way to a smaller one next (docs/disk-space.md). No step makes the folder larger.
extension ReplicaDisk {
  /// Segments and packs may take twice the live records, and so many closed segments more.
  private static var spareSegments: UInt64 { 3 }
  /// The same on a leader, while a follower needs the oldest segment.
  static var segmentsForFollowers: UInt64 { 16 }
  /// `tidy` looks at so many packs in a run.
  private static var packsToTidy: Int { 8 }
  /// Copying so much does not delay appends noticeably.
  private static var shortCopyBytes: UInt64 { 2 << 20 }
  /// A run reads the headers of about so many segments, so that retention does not wait for it.
  private static var segmentsToCount: UInt64 { 4 }

  private func exceeds(twice live: UInt64, andSegments count: UInt64) -> Bool {
    engine.sizeBytes > 2 * live + count * UInt64(engine.options.segmentBytes)
  }

  /// Takes one step: rewrites a pack, moves the floor past the oldest segment, or closes the open one.
  func clean(_ run: PackingRun, _ result: inout PackingResult) throws(CommitLogError) {
    let shared = run.mayPack ? try engine.measureSharedBytes(committed: run.liveness.index) : 0
    let live = max(shared, engine.defaultBytes) - shared + run.liveness.logs.bytes
    // After a full disk, all the space of a deleted log comes back, not only what lets writes resume.
    if run.pressure >= .high { packing.isSweeping = true }
    let isWanted =
      packing.isSweeping || !run.liveness.logs.wasUsed && !run.mayCompress
      || exceeds(twice: live, andSegments: Self.spareSegments)
    let pressure = run.mayPack ? max(run.pressure, isWanted ? .low : .none) : .none
    let segments = run.mayPack ? movableSegments(run, live: live) : []
    // The largest first: the file that a step frees becomes the reserve for the next one.
    let packs = engine.localPacks.filter {
      pressure > .none && isUsable($0, run) && $0.bytes > 0
        && !run.liveness.isAllLive($0, maxLogs: UInt64(Census.maxLogs))
    }.sorted {
      $0.bytes > $1.bytes
    }
    .map { Candidate(kind: .pack, indexes: $0.indexes, bytes: $0.bytes) }
    let lastPacked = engine.lastPacked
    let closed = segments.filter { $0.kind == .segment }
    var found = try choose(
      closed.prefix(1) + closed.dropFirst().reversed() + packs, pressure, run, &result)
    // Segments that are not applied yet, or that a follower needs, have not had their turn.
    if found == nil, !result.goesOn, closed.count == engine.segmentCount - 1 {
      packing.isSweeping = false
    }
    let renews: Bool = found == nil && needsNewCheckpoint(pressure, run)
    let rests: Bool = found == nil ? try oldestSegmentRests(run) : false
    var isDue = found?.file.kind == .segment || renews || rests
    if found == nil, !isDue, let oldest = closed.first {
      isDue = try self.isDue(oldest, pressure, run, live: live)
    }
    // Dead segments have to go as fast as new ones come.
    if isDue, !rests { packing.rest = {} }
    do throws(CommitLogError) {
      try moveFloor(ifDue: isDue, deadOneIn: found?.divisor ?? 2, run, &result)
    } catch {
      guard case .diskFull = error else { throw error }
      result.failure = error
    }
    // If the packs have changed, the next run lists them again. After a failure it would only fail again before it got here.
    guard result.removed == nil, engine.lastPacked == lastPacked || result.failure != nil else {
      return
    }
    // A segment that cannot go now must not keep the packs from making the space for that.
    if found?.file.kind == .segment { found = try choose(packs, pressure, run, &result) }
    if let pack = found?.file {
      _ = try copy(pack, run)
      result.goesOn = true
    } else if !result.goesOn {
      let open: [Candidate] = segments.filter { $0.kind == .openSegment }
      if !((renews || rests) && engine.segmentSizes.first?.isOpen == true),
        try choose(open, pressure, run, &result) == nil
      {
        return
      }
      let count = engine.segmentCount
      try engine.roll()
      result.goesOn = engine.segmentCount > count
    }
  }

  /// Whether the oldest segment is to be compressed: it has not been written for `packAfter`, or space is low and eviction
  /// does not free it.
  private func oldestSegmentRests(_ run: PackingRun) throws(CommitLogError) -> Bool {
    guard run.compressBefore > 0, let oldest = engine.segmentSizes.first,
      oldest.indexes.upperBound <= run.liveness.index,
      oldest.indexes.upperBound < run.needed || engine.segmentCount > Self.segmentsForFollowers
    else { return false }
    if run.pressure > .none, oldest.indexes.upperBound <= run.lastEvictable { return false }
    // Each segment costs a checkpoint.
    if oldest.isOpen,
      oldest.bytes < max(UInt64(engine.options.segmentBytes / 64), checkpointBytes / 4)
    {
      return false
    }
    let isOld: Bool = try engine.oldestSegmentTime() < run.compressBefore
    return (isOld || !oldest.isOpen && run.pressure > .none) && hasRoomToCompress(oldest.bytes)
  }

  /// Rewrites a sorted pack that is half dead, or a quarter if it has a compacted log. The size of the live records does not
  /// tell whether there is one, since they are compressed. So each run looks at the oldest packs, and at some others in turn.
  func tidy(_ run: PackingRun) throws(CommitLogError) -> Bool {
    guard run.mayCompress, run.pressure < .high, run.began >= packing.nextTidy else { return false }
    let packs: [PackSummary] = engine.localPacks.filter { $0.isSorted && $0.bytes > 0 }
    let later: ArraySlice<PackSummary> = packs.dropFirst(2).drop {
      $0.indexes.upperBound <= packing.tidied
    }
    var (counted, pause): (UInt64, UInt64) = (0, 0)
    defer { packing.nextTidy = run.began + pause }
    for pack in packs.prefix(2) + later.prefix(Self.packsToTidy) {
      guard counted < UInt64(engine.options.segmentBytes) else { return false }
      // Looking up very many logs takes at most a hundredth of the time.
      pause += 50_000 * pack.logCount
      packing.tidied = max(packing.tidied, pack.indexes.upperBound)
      guard isUsable(pack, run), !run.liveness.isAllLive(pack, maxLogs: .max) else { continue }
      let file: Candidate = Candidate(kind: .pack, indexes: pack.indexes, bytes: pack.bytes)
      let isPlain: Bool =
        run.liveness.logs.vectorBytes == 0
        || pack.allLogs { id, _ in run.liveness.records(of: id)?.removed.isEmpty != false }
      let most: UInt64 = file.mostLiveBytes(deadOneIn: isPlain ? 2 : 4)
      guard packing.censuses[pack.indexes.lowerBound]?.likelyLiveBytes(run) ?? 0 <= most,
        hasRoomToCompress(pack.bytes)
      else { continue }
      counted += pack.rawBytes
      guard try liveBytes(file, run) <= most else { continue }
      _ = try copy(file, run)
      pause = 0
      return true
    }
    if later.count <= Self.packsToTidy { packing.tidied = 0 }
    return false
  }

  /// Whether the floor moves to replace the oldest checkpoint: because much of its state is deleted, or because it is a stand-in,
  /// before which a repair cannot cut the log.
  private func needsNewCheckpoint(_ pressure: CleaningPressure, _ run: PackingRun) -> Bool {
    guard run.mayPack, run.mayKeepSegments else { return false }
    guard pressure >= .high else {
      return standIn != nil && affords(checkpoint: 2 * checkpointBytes)
    }
    return engine.checkpoints[engine.firstIndex - 1].bytes > checkpointBytes * 3 / 2
      + run.leastGainOfRoll
  }

  /// The segments that may pass below the floor now, the oldest first.
  private func movableSegments(_ run: PackingRun, live: UInt64) -> [Candidate] {
    var segments = engine.segmentSizes.map {
      Candidate(
        kind: $0.isOpen ? .openSegment : .segment, indexes: $0.indexes,
        bytes: $0.bytes - min($0.bytes, PackSummary.headerBytes))
    }
    if run.pressure < .high {
      segments.removeAll { $0.kind == .openSegment }
      // The newest closed segment stays for followers and consumers that lag a little, unless its space is needed.
      if run.pressure == .none, !packing.isSweeping { _ = segments.popLast() }
      if !exceeds(twice: live, andSegments: Self.segmentsForFollowers) {
        segments.removeAll { $0.indexes.upperBound >= run.needed }
      }
      // What nothing pins is left to retention.
      guard let last = segments.first?.indexes.upperBound,
        packing.isSweeping || isPinned(through: last, run.liveness)
      else { return [] }
    }
    // A damaged segment cannot be counted.
    return segments.filter {
      $0.indexes.upperBound <= run.liveness.index && $0.indexes.upperBound > run.damaged
    }
  }

  private func isPinned(through last: UInt64, _ liveness: Liveness) -> Bool {
    let start = max(liveness.offsets.lowerBound, engine.firstOffset)
    // The record may be in a pack that cannot be read.
    if start < liveness.offsets.upperBound,
      (try? engine.lastIndex(before: start, reach: .disk)) ?? 0 < last
    {
      return true
    }
    return liveness.logs.lastUnneeded < last || missing.lacksRecords(liveness)
  }

  /// The first file that is worth copying, and that there is space to copy. Sets `goesOn` if more have to be counted first.
  private func choose(
    _ files: [Candidate], _ pressure: CleaningPressure, _ run: PackingRun,
    _ result: inout PackingResult
  ) throws(CommitLogError) -> (file: Candidate, divisor: UInt64)? {
    let firsts = Set(
      engine.localPacks.map(\.indexes.lowerBound) + engine.segmentSizes.map(\.indexes.lowerBound))
    if packing.censuses.count > firsts.count {
      packing.censuses = packing.censuses.filter { firsts.contains($0.key) }
    }
    var counted: UInt64 = 0
    let space = spaceForCopy
    for divisor in pressure.divisors {
      for file in files {
        var most = file.mostLiveBytes(deadOneIn: divisor)
        if file.kind == .openSegment {
          guard file.bytes > run.leastGainOfRoll else { continue }
          most = min(most, file.bytes - run.leastGainOfRoll)
        }
        let known = packing.censuses[file.indexes.lowerBound]
        guard case let least = known?.leastLiveBytes(run) ?? 0, least <= most else { continue }
        if known?.nextIndex != file.indexes.upperBound + 1 || least != known?.liveBytes {
          if counted >= Self.segmentsToCount * UInt64(engine.options.segmentBytes) {
            result.goesOn = true
            continue
          }
          counted += file.bytes
        }
        guard case let bytes = try liveBytes(file, run), bytes <= most else { continue }
        if bytes + PackSummary.headerBytes <= space { return (file, divisor) }
        result.lackingBytes = min(
          result.lackingBytes ?? .max, bytes + PackSummary.headerBytes - space)
      }
      if result.goesOn { break }
    }
    return nil
  }

  var spaceForCopy: UInt64 { min(freeBytes, .max / 2) + engine.reserve.largestFile }

  /// How much a pack of this file would take. Reads it unless that is known.
  private func liveBytes(_ file: Candidate, _ run: PackingRun) throws(CommitLogError) -> UInt64 {
    let (first, last) = (file.indexes.lowerBound, file.indexes.upperBound)
    var census = Census(from: first, run.liveness, at: run.began, after: packing.censuses[first])
    if let known = packing.censuses[first], known.nextIndex <= last + 1,
      known.leastLiveBytes(run) == known.liveBytes
    {
      census = known
    }
    try census.count(
      through: last, PieceReader(engine, reach: .disk, prefersPacks: file.kind == .pack),
      run.liveness,
      rest: file.kind == .pack ? packing.rest : {})
    packing.censuses[first] = census
    return census.liveBytes
  }

  /// Whether the oldest segment goes although `choose` has found nothing.
  private func isDue(
    _ oldest: Candidate, _ pressure: CleaningPressure, _ run: PackingRun, live: UInt64
  ) throws(CommitLogError) -> Bool {
    guard pressure == .none else {
      // Its checkpoint goes with it, which is large if there are very many logs.
      return pressure == .full && run.mayKeepSegments
        && engine.checkpoints.sizes.dropFirst().contains { $0 >= oldest.bytes / 16 }
    }
    // While there is enough space, a long copy waits: it would slow down appends, and its records may die meanwhile.
    let canWait = !exceeds(twice: live, andSegments: Self.spareSegments - 1)
    let most = min(oldest.bytes / 2, canWait ? Self.shortCopyBytes : .max)
    // It is counted again only when enough has died to change the result. If that misses a deletion, pressure builds up.
    let dead = max(engine.sizeBytes, live) - live
    let before = min(
      dead, packing.measured.map { $0.through == oldest.indexes.upperBound ? $0.deadBytes : 0 } ?? 0
    )
    let hasChanged = dead - before >= oldest.bytes / 2
    packing.measured = (oldest.indexes.upperBound, hasChanged ? dead : before)
    guard hasChanged else { return false }
    return try liveBytes(oldest, run) <= most
  }

  /// Replaces the oldest segment by a pack if that is due, or has to be done for a snapshot or a repair.
  private func moveFloor(
    ifDue isDue: Bool, deadOneIn divisor: UInt64, _ run: PackingRun, _ result: inout PackingResult
  ) throws(CommitLogError) {
    guard let oldest = engine.segmentSizes.first, !oldest.isOpen,
      case let last = oldest.indexes.upperBound, last <= run.liveness.index
    else { return }
    if last > run.goal, engine.lastPacked >= engine.firstIndex {
      try checkpointed.withLock { (_) throws(CommitLogError) in try engine.cutPacksAtFloor() }
      // A pack that a crash has left may have been the last file of the reserve. The next run has it back.
      return result.goesOn = true
    }
    if engine.lastPacked < last {
      guard isDue || last <= run.goal else { return }
      // The first pack covers all entries from 1, so it must be known whether live records are missing among them.
      if !run.isAlone, missing.lacksRecords(run.liveness) {
        if run.pressure >= .high { try settleMissingRecords(run.liveness) }
        guard !missing.lacksRecords(run.liveness) else { return }
      }
      let file = Candidate(
        kind: .segment, indexes: oldest.indexes,
        bytes: oldest.bytes - min(oldest.bytes, PackSummary.headerBytes))
      try replace(file, deadOneIn: divisor, run)
    }
    _ = try removePackedSegment(run, &result)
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

  /// Installs a pack for the oldest segment: a copy of its live records if that is worth it, and otherwise the segment itself.
  private func replace(_ segment: Candidate, deadOneIn divisor: UInt64, _ run: PackingRun)
    throws(CommitLogError)
  {
    let first: UInt64 = segment.indexes.lowerBound
    // A copy verifies the records, so it tells whether a damaged segment has to be fetched.
    if segment.indexes.upperBound <= run.damaged || mutant == .packsGrow {
      return _ = try copy(segment, mayGrow: true, run)
    }
    if run.mayCompress, run.pressure < .full, hasRoomToCompress(segment.bytes),
      case let next = engine.lastPacked + 1, next <= segment.indexes.upperBound,
      try write(next...segment.indexes.upperBound, bytes: nil, atMost: segment.bytes, run) == nil
    {
      return
    }
    let bytes: UInt64 = try liveBytes(segment, run)
    if bytes <= segment.mostLiveBytes(deadOneIn: divisor),
      bytes + PackSummary.headerBytes <= spaceForCopy, try copy(segment, run)
    {
      return
    }
    if run.mayKeepSegments, engine.lastPacked < first {
      if engine.lastPacked < first - 1 { try write(1...first - 1, bytes: 0, run) }
      do throws(CommitLogError) {
        return try checkpointed.withLock { (_) throws(CommitLogError) in
          try engine.installAsPack(segment.indexes)
        }
      } catch {
        // The file system may have no hard links.
        guard case .io(_, let call, _) = error, call == "link" else { throw error }
      }
    }
    if bytes <= segment.bytes || run.pressure < .high { _ = try copy(segment, mayGrow: true, run) }
  }

  /// Returns false if the pack has turned out to be no smaller than the file, or not to fit.
  private func copy(_ file: Candidate, mayGrow: Bool = false, _ run: PackingRun)
    throws(CommitLogError) -> Bool
  {
    let (first, last) = (
      file.kind == .pack ? file.indexes.lowerBound : engine.lastPacked + 1, file.indexes.upperBound
    )
    // A snapshot may have replaced the log meanwhile.
    guard first <= last else { return true }
    let bytes = try liveBytes(file, run)
    // A count that a snapshot has falsified must not have the file copied again and again.
    var census: Census? = packing.censuses.removeValue(forKey: file.indexes.lowerBound)
    guard
      let size = try write(
        first...last, bytes: bytes, atMost: mayGrow ? .max : max(1, file.bytes) - 1, run)
    else { return true }
    census?.correct(to: size)
    packing.censuses[file.indexes.lowerBound] = census
    return false
  }
}
