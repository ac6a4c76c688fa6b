package import CommitLog
import Raft
import Synchronization

/// Tells live records from dead ones, as of one applied entry.
package struct Liveness: Sendable {
  package let index: UInt64
  /// All servers remove the entries up to this one.
  let lastRemovable: UInt64
  let logs: LogTable
  /// The default log's offsets.
  let offsets: Range<UInt64>
  /// The later one of the cluster time and this machine's clock, in nanoseconds since 1970; nil if the first is unknown.
  let now: UInt64?

  /// Only for parts of the entries up to `index`.
  func isLive(_ part: PartHeader) -> Bool {
    // The default log keeps its last deleted record, too. Its entry tells a consumer of several logs whether it has lost any.
    guard part.log != 0 else { return part.endOffset >= offsets.lowerBound }
    guard let offsets = logs[id: part.log]?.offsets else { return false }
    return part.endOffset > offsets.lowerBound
  }
}

/// The input of a packing run, which copies at most one segment and one or two packs.
package struct PackingRun: Sendable {
  let liveness: Liveness
  let began: Instant
  /// Whether packing is on, all members know packs, and there are named logs.
  let mayPack: Bool
  let dropped: DroppedRecords
  /// Whether this server is the only member, so that no other has what it has dropped.
  let isAlone: Bool
  /// Packs have to replace the entries up to this one, whatever that frees; 0 if not.
  let goal: UInt64
  /// Whether free disk space is low.
  let lacksSpace: Bool
  /// Whether it is below `storage.full`, or close to that.
  let isFull: Bool
  /// Just above `storage.full`: the total bytes by which packs may exceed their segments. Otherwise nil.
  let maxGrowth: UInt64?
  /// The first entry that a follower still needs. A full leader keeps none for that: it sends a snapshot.
  let needed: UInt64
  /// Whether this server has asked all others in vain for what it lacks.
  let isStalled: Bool
  /// What another server has sent since the last run.
  let fetched: Pieces?
}

/// A log with live records that are missing, and the offset at which it has to start to do without them.
package typealias LostRecords = (log: String, end: UInt64)

package struct PackingResult: Sendable {
  /// The last entry of the segment that was removed, and its size.
  package internal(set) var removed: (through: UInt64, bytes: UInt64)?
  /// Whether another run should follow soon.
  package internal(set) var goesOn = false
  /// The entries whose live records another server has to send next.
  package internal(set) var wanted: ClosedRange<UInt64>?
  /// Set if no server has sent what is missing.
  var lost: LostRecords?
  package internal(set) var failure: CommitLogError?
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
  /// The last entry of the pack that was examined last: the packs take turns.
  var examined: UInt64 = 0
  /// The last entry of a segment whose live records may not fit on the disk. For a snapshot they are fetched: more of them
  /// may be dead than this server knows.
  var tooLarge: UInt64?
  /// The id of the log that has last kept a gap open.
  var lackingLog: UInt64?
  /// Whether this server had dropped live records before it got its first pack.
  var hasDropped = false
  /// Whether a segment is due, but cannot be packed until the dropped records are back.
  var needsFirstPack = false
  /// How many packs in a row were not worth rewriting.
  var keptInARow = 0
  /// On a full disk: the peak size of the live records. A drop by one segment has all packs examined again.
  var liveWhenFull: UInt64?
  /// The last entry of the oldest segment, and how much of the log was dead when that segment was not worth packing.
  var measured: (through: UInt64, deadBytes: UInt64)?
  /// A segment whose pack would have grown too much: its last entry, the log's dead bytes then, the pack's size, and when
  /// to measure it again in any case.
  var oversized: (through: UInt64, deadBytes: UInt64, packBytes: UInt64, expires: Instant)?
}

/// Packing: the live records of old segments are copied to packs, so that a log that is kept long does not keep the dead
/// records of others on disk (docs/storage.md#packs). One thread calls these methods, but not the disk thread.
extension ReplicaDisk {
  package func pack(_ run: PackingRun) -> PackingResult {
    var result = PackingResult()
    do throws(CommitLogError) {
      // A pack is not read until the entries that have deleted what it lacks count as committed. This makes them count at
      // once after a restart; if the disk is too full for it, they count when a leader has said so.
      try engine.saveCommitMark(run.liveness.index)
      if let fetched = run.fetched {
        try usingReserve { () throws(CommitLogError) in
          guard try store(fetched, run) else { throw .invalidPieces }
        }
      }
      try storeSoundRecords(run)
      try restoreDefaultStart(run)
      let dropped = try findDroppedRecords(run.liveness)
      if dropped == nil { packing.needsFirstPack = false }
      if run.isStalled { result.lost = try dropped == nil ? closeDeadGaps(run) : dropped }
      try packSegment(run, &result)
      if run.mayPack, try mergePacks(run) { result.goesOn = true }
    } catch {
      result.failure = error
    }
    if let wanted = wanted(run), !result.goesOn || wanted.lowerBound <= engine.lastPacked {
      let draft = packing.draft.flatMap { fits($0, wanted) ? $0 : nil }
      result.wanted = (draft?.nextIndex ?? wanted.lowerBound)...wanted.upperBound
    } else {
      packing.draft.take()?.discard()
    }
    return result
  }

  // MARK: Segments

  /// Segments and packs may take twice the live records, and so many segments more (docs/logs.md#disk-space counts the open one, too).
  private static var spareSegments: UInt64 { 3 }
  /// The same on a leader, while a follower needs the oldest segment.
  private static var segmentsForFollowers: UInt64 { 16 }
  /// Copying so much does not delay appends noticeably.
  private static var shortCopyBytes: UInt64 { 2 << 20 }
  /// How long the measured size of a pack that has to wait is trusted, in nanoseconds.
  private static var packSizeLifetime: UInt64 { 10_000_000_000 }

  private func spaceLimit(live: UInt64, segments: UInt64) -> UInt64 {
    2 * live + segments * UInt64(engine.options.segmentBytes)
  }

  /// Packs and removes the oldest segment if that is due. If too much is dead elsewhere, looks for it in the packs.
  private func packSegment(_ run: PackingRun, _ result: inout PackingResult) throws(CommitLogError)
  {
    let shared = run.mayPack ? try engine.measureSharedBytes(committed: run.liveness.index) : 0
    let live = max(shared, engine.defaultBytes) - shared + run.liveness.logs.bytes
    let size = engine.sizeBytes
    // On a full disk, one dead segment is worth copying all live records before it: nothing else lets writes resume.
    let limit =
      run.isFull
      ? live + UInt64(engine.options.segmentBytes)
      : spaceLimit(live: live, segments: Self.spareSegments)
    if !run.isFull {
      packing.liveWhenFull = nil
    } else if limit <= packing.liveWhenFull ?? .max {
      // Another segment's worth has died, and writes wait for its space.
      (packing.keptInARow, packing.liveWhenFull) = (0, live)
    } else {
      packing.liveWhenFull = max(live, packing.liveWhenFull ?? 0)
    }
    if run.mayPack, size > limit, !engine.packs.isEmpty {
      do throws(CommitLogError) {
        result.goesOn = try rewriteNextPack(run) || packing.keptInARow < engine.packs.count
      } catch {
        // The oldest segment may need less space than this pack.
        guard run.isFull, case .diskFull = error else { throw error }
        result.failure = error
      }
    }
    guard let last = engine.segmentEnds.first, last <= run.liveness.index else { return }
    if last > run.goal, engine.lastPacked >= engine.firstIndex {
      try checkpointed.withLock { (_) throws(CommitLogError) in try engine.cutPacksAtFloor() }
    }
    if case let first = engine.lastPacked + 1, first <= last {
      let isForced =
        engine.segmentBytes.all > limit || size > limit && packing.keptInARow >= engine.packs.count
      let isDue =
        last <= run.goal || packing.needsFirstPack
        ? true : try isDue(last, run, live: live, isForced)
      guard isDue else { return }
      // The first pack covers all entries from 1. A server that may lack live records among them fetches it instead.
      guard run.isAlone || !lacksRecords(run.liveness) else {
        return packing.needsFirstPack = true
      }
      if run.lacksSpace { packing.tooLarge = last }
      guard last > run.goal || packing.tooLarge != last else { return }
      do throws(CommitLogError) {
        try write(first...last, run)
      } catch {
        if case .diskFull = error { packing.tooLarge = last }
        throw error
      }
    }
    let removed = try removeSegment(applied: run.liveness.index) {
      (mayRemove) throws(CommitLogError) in
      try engine.removePackedSegment(mayRemove)
    }
    guard let removed else { return }
    result.removed = (removed.last, removed.step.bytes)
    result.goesOn = true
  }

  /// Whether to pack the oldest segment, which ends with the entry `last`: if that frees at least what it copies.
  /// - Parameter isForced: whether the log takes too much space, so that the segment has to make way for later ones.
  private func isDue(
    _ last: UInt64, _ run: PackingRun, live: UInt64, _ isForced: Bool
  ) throws(CommitLogError) -> Bool {
    // The newest closed segment stays for followers and consumers that lag a little, unless its space is needed.
    guard run.mayPack, engine.segmentCount > (run.lacksSpace ? 1 : 2) else { return false }
    let (size, all) = (engine.segmentBytes.oldest, engine.sizeBytes)
    let dead = all - min(all, live)
    if last >= run.needed, all <= spaceLimit(live: live, segments: Self.segmentsForFollowers) {
      return false
    }
    if !isForced {
      // A segment is measured again only when enough has died to change the result. If that misses a deletion,
      // only space is wasted, until packing is forced.
      var before = packing.measured.map { $0.through == last ? $0.deadBytes : 0 } ?? 0
      before = min(before, dead)
      packing.measured = (last, before)
      guard dead - before >= size / 2 else { return false }
    }
    // What nothing pins is left to retention.
    guard isPinned(through: last, run.liveness) else { return false }
    // The promised limit of disk space comes before the limit of growth.
    let maxGrowth = all > spaceLimit(live: live, segments: Self.spareSegments) ? nil : run.maxGrowth
    if isForced, maxGrowth == nil { return true }
    packing.measured = (last, dead)
    // A snapshot may have replaced the log meanwhile.
    let first = engine.firstIndex
    guard first <= last else { return false }
    if isForced, let maxGrowth {
      // Entries of several logs take more space in a pack than in a segment. That must not stop the writes, so each segment
      // may grow only by its share. `dead` is the most that packing can free; it may free much less.
      let liveSegments = live / max(1, size) + 1
      let growth = min(maxGrowth, dead / 2) / liveSegments
      return try packFits(first...last, in: size + growth, dead: dead, run)
    }
    // While there is enough space, a long copy waits: it would slow down appends, and its records may die meanwhile.
    let canWait = !run.lacksSpace && all <= spaceLimit(live: live, segments: Self.spareSegments - 1)
    return try liveBytes(first...last, run) <= min(size / 2, canWait ? Self.shortCopyBytes : .max)
  }

  /// Whether a pack of these entries takes at most `limit`. If not, they are read again when the result may have changed, and
  /// after `packSizeLifetime`: `dead` misses some deletions, such as those within one segment of the default log.
  private func packFits(
    _ indexes: ClosedRange<UInt64>, in limit: UInt64, dead: UInt64, _ run: PackingRun
  ) throws(CommitLogError) -> Bool {
    // A small part takes up to twice as much in a pack as its deletion adds to `dead`.
    if let known = packing.oversized, known.through == indexes.upperBound, known.deadBytes <= dead,
      run.began < known.expires, known.packBytes > limit + 2 * (dead - known.deadBytes)
    {
      return false
    }
    let bytes = try liveBytes(indexes, run)
    packing.oversized =
      bytes > limit ? (indexes.upperBound, dead, bytes, run.began + Self.packSizeLifetime) : nil
    return bytes <= limit
  }

  private func isPinned(through last: UInt64, _ liveness: Liveness) -> Bool {
    let start = firstStoredOffset(from: liveness.offsets.lowerBound)
    // The record may be in a pack that cannot be read.
    if start < liveness.offsets.upperBound, (try? engine.lastIndex(before: start)) ?? 0 < last {
      return true
    }
    return liveness.logs.lastUnneeded < last || lacksRecords(liveness)
  }

  /// How much a pack of these entries would take.
  private func liveBytes(
    _ indexes: ClosedRange<UInt64>, _ run: PackingRun
  ) throws(CommitLogError) -> UInt64 {
    let reader = PieceReader(engine)
    var (next, bytes) = (indexes.lowerBound, UInt64(0))
    while next <= indexes.upperBound {
      let read = try reader.read(next...indexes.upperBound) { part in
        if run.liveness.isLive(part) { bytes += part.packedBytes }
        return false
      }
      next = read.indexes.upperBound + 1
    }
    return bytes
  }

  /// Writes and installs the pack of these entries.
  private func write(_ indexes: ClosedRange<UInt64>, _ run: PackingRun) throws(CommitLogError) {
    require(
      indexes.upperBound <= run.liveness.index || mutant != nil,
      "what is live in the entries \(indexes) is not known as of entry \(run.liveness.index)")
    let reader = PieceReader(engine, now: run.liveness.now)
    let writer = try PackWriter(engine, from: indexes.lowerBound, name: "packed")
    defer { writer.discard() }
    try writer.add(
      through: indexes.upperBound, of: reader, asOfIndex: run.liveness.index,
      where: run.liveness.isLive)
    try install(writer)
  }

  private func install(_ writer: PackWriter<D>) throws(CommitLogError) {
    try writer.finish()
    // If a snapshot has replaced the log meanwhile, the pack may no longer fit. The next run sees what is to do then.
    _ = try checkpointed.withLock { (_) throws(CommitLogError) in try engine.install(writer) }
  }

  // MARK: Packs

  /// Whether a pack may be copied. A snapshot may have been installed since the run began: the logs of its entries are
  /// unknown to the run, and would look deleted.
  private func isUsable(_ pack: PackSummary, _ run: PackingRun) -> Bool {
    pack.isSound && pack.indexes.upperBound < engine.firstIndex
      && (pack.indexes.upperBound <= run.liveness.index || mutant == .packsBeyondApplied)
  }

  /// Examines one pack, and rewrites it if half of it is dead; on a full disk, a sixteenth. Returns whether it has.
  private func rewriteNextPack(_ run: PackingRun) throws(CommitLogError) -> Bool {
    let packs = engine.packs
    guard let pack = packs.first(where: { $0.indexes.lowerBound > packing.examined }) ?? packs.first
    else { return false }
    packing.examined = pack.indexes.upperBound
    packing.keptInARow += 1
    let mostLive = run.isFull ? pack.bytes * 15 / 16 : pack.bytes / 2
    guard isUsable(pack, run), pack.bytes > 0, try liveBytes(pack.indexes, run) <= mostLive
    else {
      return false
    }
    try write(pack.indexes, run)
    packing.keptInARow = 0
    return true
  }

  /// Merges two small neighbors unless the older one is much larger. So a record is copied only a few times, and there are few files.
  private func mergePacks(_ run: PackingRun) throws(CommitLogError) -> Bool {
    let (packs, most) = (engine.packs, UInt64(engine.options.segmentBytes))
    guard
      let (left, right) = zip(packs, packs.dropFirst()).first(where: { left, right in
        left.bytes + right.bytes <= most
          && left.bytes <= 2 * right.bytes + most / 256
          && isUsable(left, run) && isUsable(right, run)
      })
    else { return false }
    try write(left.indexes.lowerBound...right.indexes.upperBound, run)
    return true
  }

  // MARK: Fetching

  /// The entries for which this server needs a pack, but cannot make one.
  private func wanted(_ run: PackingRun) -> ClosedRange<UInt64>? {
    let packs = engine.packs
    if let pack = packs.first(where: { !$0.isSound }) { return pack.indexes }
    let last = packs.last?.indexes.upperBound ?? 0
    if last < run.goal, engine.firstIndex <= run.goal {
      // On a full disk, each segment has to go before there is room for the next pack.
      let end = packing.tooLarge.flatMap { $0 > last ? $0 : nil } ?? .max
      return last + 1...min(end, run.goal)
    }
    // Dropped records would fill the space that they have freed. So they wait for more, unless packing can free it.
    let isDue = run.dropped == .certain && !run.lacksSpace || packing.needsFirstPack
    return isDue && lacksRecords(run.liveness) ? 1...engine.firstIndex - 1 : nil
  }

  private func fits(_ draft: PackWriter<D>, _ wanted: ClosedRange<UInt64>) -> Bool {
    draft.firstIndex == wanted.lowerBound && draft.nextIndex <= wanted.upperBound
  }

  /// Adds what another server has sent to the pack that is being fetched, and installs that when it is complete.
  /// - Returns: false if the pieces are invalid. Those that are no longer needed are ignored.
  private func store(_ fetched: Pieces, _ run: PackingRun) throws(CommitLogError) -> Bool {
    guard let wanted = wanted(run), fetched.indexes.upperBound <= wanted.upperBound else {
      return true
    }
    if let draft = packing.draft, !fits(draft, wanted) { packing.draft.take()?.discard() }
    let draft =
      if let draft = packing.draft.take() { draft } else {
        try PackWriter(engine, from: wanted.lowerBound, name: "fetched")
      }
    defer { if packing.draft == nil { draft.discard() } }
    var fetched = fetched
    if mutant == .fetchedCountsAsCurrent { fetched.asOfIndex = 0 }
    let isValid = fetched.indexes.lowerBound == draft.nextIndex ? try draft.add(fetched) : true
    // A damaged pack still serves its other records, so it is replaced in one step.
    let mayEnd = !engine.packs.contains { !$0.isGap && $0.indexes == wanted }
    if draft.nextIndex > wanted.upperBound || draft.isFull && mayEnd {
      try install(draft)
    } else {
      packing.draft = draft
    }
    return isValid
  }

  /// Copies live records from a damaged pack to the one that replaces it, up to the next damage. The other servers' packs may be
  /// damaged in other places.
  private func storeSoundRecords(_ run: PackingRun) throws(CommitLogError) {
    var previous: UInt64 = 0
    while let pack = engine.packs.first(where: { !$0.isSound }), !pack.isGap,
      pack.indexes.upperBound < engine.firstIndex,
      case let next = packing.draft.flatMap({ fits($0, pack.indexes) ? $0.nextIndex : nil })
        ?? pack.indexes.lowerBound,
      next > previous,
      case let isKnown = pack.indexes.upperBound <= run.liveness.index,
      let pieces = try? PieceReader(engine).read(
        next...pack.indexes.upperBound, asOfIndex: isKnown ? run.liveness.index : 0,
        where: { !isKnown || run.liveness.isLive($0) })
    {
      previous = next
      _ = try store(pieces, run)
    }
  }

  /// Puts an empty pack in the place of a missing one whose records are all dead. Returns records that prevent this.
  private func closeDeadGaps(_ run: PackingRun) throws(CommitLogError) -> LostRecords? {
    let (logs, reader) = (run.liveness.logs, PartReader(engine))
    // The newest first: later parts lead to the earlier ones.
    for gap in engine.packs.filter(\.isGap).map(\.indexes).reversed()
    where gap.upperBound < min(engine.firstIndex, run.liveness.index + 1) {
      let end = { (log: NamedLog) in
        reader.endOfRecords(of: log.parts, from: log.offsets.lowerBound, in: gap)
      }
      if let log = packing.lackingLog.flatMap({ logs[id: $0] }), let end = end(log) {
        return (log.name, end)
      }
      for log in logs.all {
        guard let end = end(log) else { continue }
        packing.lackingLog = log.id
        return (log.name, end)
      }
      // As in `isLive`, the default log's last deleted record counts, too.
      let offsets = engine.defaultOffsets(inGap: gap)
      if !offsets.isEmpty, offsets.upperBound >= run.liveness.offsets.lowerBound {
        return ("default", offsets.upperBound + 1)
      }
      let writer = try PackWriter(engine, from: gap.lowerBound, name: "packed")
      defer { writer.discard() }
      _ = try writer.add(Pieces(gap, asOfIndex: run.liveness.index))
      try install(writer)
    }
    return nil
  }

  /// The live records of the first of these entries, for another server; nil if this one does not have them.
  package func pieces(
    _ indexes: ClosedRange<UInt64>, _ liveness: Liveness, maxBytes: Int = 512 << 10
  ) throws(CommitLogError) -> Pieces? {
    // The lock keeps a snapshot from replacing the log between these steps.
    try checkpointed.withLock { (_) throws(CommitLogError) in
      guard indexes.lowerBound <= liveness.index,
        indexes.lowerBound >= engine.firstIndex || !lacksRecords(liveness)
      else { return nil }
      return try PieceReader(engine, now: liveness.now).read(
        indexes.lowerBound...min(indexes.upperBound, liveness.index), asOfIndex: liveness.index,
        maxBytes: maxBytes, where: liveness.isLive)
    }
  }

  /// Whether sound packs have the live records from the log's first entry to the entry `index`.
  func hasPacks(through index: UInt64) -> Bool {
    let (packs, first) = (engine.packs, engine.firstIndex)
    return packs.last?.indexes.upperBound ?? 0 >= index
      && packs.allSatisfy { $0.isSound || $0.indexes.upperBound < first }
  }

  /// Notes in a state for another server whether the entries that it replaces may have live records.
  func forOtherServer(_ state: ReplicatedState) -> ReplicatedState {
    var state = state
    state.isPacked =
      engine.lastPacked > 0
      || engine.featureLevel >= FeatureLevel.packs && state.logs.wasUsed
        && state.position.index >= engine.firstIndex
    return state
  }
}
