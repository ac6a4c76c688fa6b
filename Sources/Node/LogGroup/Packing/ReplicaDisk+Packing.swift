import ClusterProtocol
package import CommitLog
import LogState
import Raft
import Synchronization

/// The input of a packing run, which copies at most one segment and one or two packs.
package struct PackingRun: Sendable {
  let liveness: Liveness
  let began: Instant
  /// Whether packing is on, all members know packs, and retention alone may not free all that is dead.
  let mayPack: Bool
  /// Whether all members know packs that are whole segments.
  package let mayKeepSegments: Bool
  /// Whether packing is on, and all members know sorted packs.
  let mayCompress: Bool
  /// A segment that was last written before this time is compressed, in nanoseconds since 1970.
  let compressBefore: UInt64
  /// As in `Replica`; false if no other member can send records.
  let knowsDeletions: Bool
  /// Whether this server is the only member, so that no other has what it lacks.
  let isAlone: Bool
  /// Packs have to replace the entries up to this one, whatever that frees; 0 if not.
  let goal: UInt64
  /// As in `PackingSchedule`.
  let damaged: UInt64
  let pressure: CleaningPressure
  /// The open segment is not closed to free less than this.
  let leastGainOfRoll: UInt64
  /// The first entry that a follower still needs. A full leader keeps none for that: it sends a snapshot.
  let needed: UInt64
  /// Whether this server has asked all others in vain for what it lacks.
  let isStalled: Bool
  /// What another server has sent since the last run.
  package let fetched: Pieces?
  /// As in `Replica`.
  let lastEvictable: UInt64
  var change: BucketChange?
  var skip: Skip?
  /// If `liveness` is ahead: what is live for this server's readers. They can use a new pack that lacks none of it.
  var applied: Liveness?
}

package struct PackingResult: Sendable {
  /// The last entry of the segment that was removed, and its size.
  package internal(set) var removed: (through: UInt64, bytes: UInt64)?
  /// Whether another run should follow soon.
  package internal(set) var goesOn = false
  /// The entries whose live records another server has to send next.
  package internal(set) var wanted: ClosedRange<UInt64>?
  /// Set if no server has sent what is missing.
  var gapContent: GapContent?
  /// How much more free space it would take to copy a file that is worth it.
  var lackingBytes: UInt64?
  /// Whether the run has made its `BucketChange`.
  var hasMadeChange: Bool = false
  package internal(set) var failure: CommitLogError?
  /// How long the run has slept, in nanoseconds.
  package var rested: UInt64 = 0
}

extension CommitLogError {
  /// The failure of a run that has rejected what another server has sent. The next request goes to another one.
  static let invalidPieces = corrupt(
    file: "the response of another server", position: 0, offset: 0,
    what: "its packed records are invalid")
}

/// What packing remembers from one run to the next.
struct PackingProgress<D: Disk> {
  /// The pack that is being fetched.
  var draft: PackWriter<D>?
  /// By the first entry of a segment or pack.
  var censuses: [UInt64: Census] = [:]
  /// Whether the disk was nearly full, and files that are half dead may be left.
  var isSweeping = false
  /// Entries for which a conversion or a merge has given a larger pack.
  var futile: Set<ClosedRange<UInt64>> = []
  /// The last entry of the pack that `tidy` has last looked at.
  var tidied: UInt64 = 0
  var nextTidy: Instant = .zero
  var firstSortingRun: Instant?
  var hasCheckedStart = false
  /// Of the current run.
  var rest: () -> Void = {}
  /// The last entry of the oldest segment, and how much of the log was dead when that segment was not worth packing.
  var measured: (through: UInt64, deadBytes: UInt64)?
}

/// Packing: the live records of old segments are copied to packs, so that a log that is kept long does not keep the dead
/// records of others on disk (docs/internals/storage.md#packs). One thread calls these methods, but not the disk thread.
extension ReplicaDisk {
  /// - Parameter rest: called often during work that can wait. It may sleep.
  package func pack(_ run: PackingRun, rest: @escaping () -> Void = {}) -> PackingResult {
    let isUrgent: Bool =
      run.pressure > .none || packing.isSweeping || run.goal >= engine.firstIndex
      || run.fetched != nil
    packing.rest = isUrgent ? {} : rest
    defer { refillReserve() }
    var result = PackingResult()
    do throws(CommitLogError) {
      // A pack is not read until the entries that have deleted what it lacks count as committed. This makes them count at
      // once after a restart; if the disk is too full for it, they count when a leader has said so.
      try engine.saveCommitMark(run.liveness.index)
      if mutant != .packsByUncommittedRemovals { engine.liveLogs = run.liveness.all }
      // A `StateAhead` may have a higher level than this log.
      if run.liveness.sorts { try engine.raiseFeatureLevel(to: FeatureLevel.sortedPacks) }
      do throws(CommitLogError) {
        if let change = run.change { try make(change, run, &result) }
        if let fetched = run.fetched, try !store(fetched, run) { throw .invalidPieces }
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
      let canWait: Bool = run.pressure < .high && run.goal < engine.firstIndex
      if case .evict = run.change, result.hasMadeChange {
        // The run's pressure is out of date.
        result.goesOn = true
      } else if canWait, leaderNeedsLinks(run) {
        result.goesOn = false
      } else if canWait, try convertOldestPack(run) {
        result.goesOn = true
      } else {
        try clean(run, &result)
        try closeForEviction(run)
        if run.mayPack, try mergePacks(run) { result.goesOn = true }
      }
      if try tidy(run) { result.goesOn = true }
    } catch {
      result.failure = error
    }
    if let skip = run.skip, !result.goesOn {
      do throws(CommitLogError) { result.goesOn = try prepare(skip, run) } catch {
        result.failure = result.failure ?? error
      }
    }
    if let wanted = wanted(goal: run.goal), !result.goesOn || wanted.lowerBound <= engine.lastPacked
    {
      let draft = packing.draft.flatMap { fits($0, wanted) ? $0 : nil }
      result.wanted = (draft?.nextIndex ?? wanted.lowerBound)...wanted.upperBound
    } else {
      packing.draft.take()?.discard()
    }
    return result
  }

  /// Writes and installs the pack of these entries.
  /// - Parameters:
  ///   - bytes: an estimate of its size, if it may use the reserve.
  ///   - most: a sorted pack is given up if it is larger. Only writing it tells how well it compresses.
  /// - Returns: its size if it was given up.
  @discardableResult
  func write(
    _ indexes: ClosedRange<UInt64>, bytes: UInt64?, atMost most: UInt64 = .max, _ run: PackingRun
  ) throws(CommitLogError) -> UInt64? {
    let liveness = run.liveness
    require(
      indexes.upperBound <= liveness.asOfIndex || mutant != nil,
      "what is live in the entries \(indexes) is not known as of entry \(liveness.asOfIndex)")
    // An earlier step of this run may have used the reserve.
    refillReserve()
    let reader = PieceReader(
      engine, reach: .disk, now: liveness.now, prefersPacks: true, sharesCache: false)
    var (logs, least): (LiveLogs, UInt64) = (liveness.all, .max)
    // Retention may have removed whole segments by the later state, and the first pack covers their entries.
    let earlier: LiveLogs? = run.applied.flatMap { missing.lacksRecords($0) ? nil : $0.all }
    let hasRemovals: Bool = liveness.logs.vectorBytes > 0
    if mutant == .stateAheadCountsAsApplied { logs.asOfIndex = liveness.index }
    if mutant == .cutCountsAsCurrent, hasRemovals { logs.asOfIndex = 0 }
    // The rest of a batch can take more space than the batch.
    for cutsBatches in hasRemovals ? [true, false] : [true] {
      func fill(_ writer: PackWriter<D>) throws(CommitLogError) -> UInt64 {
        writer.pace(by: packing.rest)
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
        freeBytes / 2 < (most == .max ? bytes : most) + PackSummary.headerBytes
      {
        let exact: UInt64 = try fill(PackWriter(engine, from: indexes.lowerBound, to: nil))
        guard most == .max || exact <= most && exact + PackSummary.headerBytes <= spaceForCopy
        else { continue }
        size = exact
      }
      let writer = try PackWriter(engine, from: indexes.lowerBound, name: "packed", bytes: size)
      defer { writer.discard() }
      guard try fill(writer) <= most || !writer.isSorted else { continue }
      try install(finished: writer)
      return nil
    }
    return least
  }

  /// Without the reserve.
  var freeBytes: UInt64 {
    let space: DiskSpace = engine.disk.space(of: engine.folder)
    return space.total == 0 ? .max : space.free
  }

  func install(_ writer: PackWriter<D>) throws(CommitLogError) {
    try writer.finish()
    try install(finished: writer)
  }

  private func install(finished writer: PackWriter<D>) throws(CommitLogError) {
    packing.censuses[writer.firstIndex] = nil
    // If a snapshot has replaced the log meanwhile, the pack may no longer fit. The next run sees what is to do then.
    _ = try checkpointed.withLock { (_) throws(CommitLogError) in try engine.install(writer) }
  }

  // MARK: Packs

  /// Whether a pack may be copied. A snapshot may have been installed since the run began: the logs of its entries are
  /// unknown to the run, and would look deleted.
  func isUsable(_ pack: PackSummary, _ run: PackingRun) -> Bool {
    pack.isSound && !pack.isRemote
      && (pack.indexes.upperBound < engine.firstIndex || run.liveness.isAhead)
      && (pack.indexes.upperBound <= run.liveness.asOfIndex || mutant == .packsBeyondApplied)
  }

  /// Merges two small neighbors unless the older one is much larger. So a record is copied only a few times, and there are few files.
  private func mergePacks(_ run: PackingRun) throws(CommitLogError) -> Bool {
    let (packs, most) = (engine.localPacks, UInt64(engine.options.segmentBytes))
    // Merging frees next to nothing, so it does not use the reserve.
    let free: UInt64 = freeBytes
    guard
      let (left, right) = zip(packs, packs.dropFirst()).first(where: { left, right in
        left.rawBytes + right.rawBytes <= most && left.bytes + right.bytes + 4096 <= free
          && !left.isSegment && !right.isSegment && right.indexes.upperBound < engine.firstIndex
          && left.rawBytes <= 2 * right.rawBytes + most / 256
          && isUsable(left, run) && isUsable(right, run)
          && !packing.futile.contains(left.indexes.lowerBound...right.indexes.upperBound)
      })
    else { return false }
    try rewrite(
      left.indexes.lowerBound...right.indexes.upperBound, atMost: left.bytes + right.bytes, run)
    return true
  }

  /// After an upgrade, only links lead to the last deleted records of logs. The first sorted pack waits up to a minute until
  /// the leader has stored those places.
  private func leaderNeedsLinks(_ run: PackingRun) -> Bool {
    let began: Instant = packing.firstSortingRun ?? run.began
    guard engine.featureLevel >= FeatureLevel.sortedPacks, run.began.since(began) < 60_000_000_000
    else { return false }
    packing.firstSortingRun = began
    guard engine.firstIndex > 1, !engine.packs.contains(where: \.isSorted) else { return false }
    return !run.liveness.sorts
      || run.liveness.logs.limited.contains { $0.offsets.lowerBound > 0 && $0.lastDeleted == nil }
  }

  /// Makes the oldest pack with links a sorted one. In this order, links still lead into the others.
  private func convertOldestPack(_ run: PackingRun) throws(CommitLogError) -> Bool {
    guard run.mayCompress,
      let pack = engine.localPacks.first(where: {
        !$0.isSorted && isUsable($0, run) && !packing.futile.contains($0.indexes)
      }),
      hasRoomToCompress(pack.bytes)
    else { return false }
    try rewrite(pack.indexes, atMost: pack.bytes, run)
    return true
  }

  /// Compression may free nothing, so it does not use the reserve, and leaves room for appends.
  func hasRoomToCompress(_ bytes: UInt64) -> Bool { bytes + 4096 <= freeBytes / 2 }

  private func rewrite(_ indexes: ClosedRange<UInt64>, atMost most: UInt64, _ run: PackingRun)
    throws(CommitLogError)
  {
    guard try write(indexes, bytes: nil, atMost: most, run) != nil else { return }
    let firsts: Set<UInt64> = Set(engine.localPacks.map(\.indexes.lowerBound))
    packing.futile = packing.futile.filter { firsts.contains($0.lowerBound) }.union([indexes])
  }
}
