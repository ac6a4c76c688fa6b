import CommitLog
import DiskPlanner
import LogState
import Raft

/// Tells the planner what is on a replica's disk, and remembers what was costly to find out. For the thread that packs.
final class DiskSurvey<D: Disk> {
  /// A pack that was fetched for a snapshot may begin with the same entry as a segment.
  private struct Key: Hashable {
    let first: UInt64
    let isCopy: Bool
  }

  /// While no space is wanted, a run looks at the two oldest packs, and at so many others in turn.
  private static var packsInTurn: Int { 8 }

  private let engine: LogEngine<D>
  private let meter: SpaceMeter<D>
  private let missing: MissingRecords<D>
  private var censuses: [Key: Census] = [:]
  /// Entries for which compressing or merging has given a larger pack.
  private var futile: Set<ClosedRange<UInt64>> = []
  /// As in `DiskLayout`.
  private var incompressible: Set<ClosedRange<UInt64>> = []
  private var isSweeping: Bool = false
  /// The entry after which packs have their turn next, and when.
  private var turn: (after: UInt64, at: Instant) = (0, .zero)
  private var firstSortingRun: Instant?

  init(_ engine: LogEngine<D>, _ meter: SpaceMeter<D>, _ missing: MissingRecords<D>) {
    (self.engine, self.meter, self.missing) = (engine, meter, missing)
  }

  func layout(for run: PackingRun, _ coverage: PackCoverage) throws(CommitLogError) -> DiskLayout {
    let (packs, liveness): ([PackSummary], Liveness) = (engine.localPacks, run.liveness)
    var layout = DiskLayout(
      run.terms, files: engine.files(with: packs), coverage: coverage, room: meter.room)
    let firsts: Set<UInt64> = Set(layout.files.map(\.first))
    let keys: Set<Key> = Set(layout.files.map(key))
    censuses = censuses.filter { keys.contains($0.key) }
    futile = futile.filter { firsts.contains($0.lowerBound) }
    if run.terms.pressure == .none { incompressible = [] }
    layout.incompressible = incompressible
    isSweeping = isSweeping || run.terms.pressure >= .high
    (layout.futile, layout.isSweeping, layout.awaitsUpgrade) = (
      futile, isSweeping, leaderNeedsLinks(run)
    )
    layout.mayLackRecords = !run.isAlone && missing.lacksRecords(liveness)
    layout.checkpoints.current = meter.checkpointBytes
    layout.checkpoints.hasStandIn = meter.standIn != nil
    if run.terms.pressure >= .high {
      layout.checkpoints.oldest = engine.checkpoints[coverage.floor - 1].bytes
      layout.checkpoints.largestLater = engine.checkpoints.sizes.dropFirst().max() ?? 0
    }
    if run.compressBefore > 0 {
      layout.isOldestCold = try engine.oldestSegmentTime() < run.compressBefore
    }
    if run.terms.mayPack {
      layout.liveBytes = try engine.ownDefaultBytes(committed: liveness.index) + liveness.logs.bytes
      layout.isOldestPinned = isSweeping || isOldestPinned(liveness)
    }
    estimateLive(in: &layout, packs, run)
    return layout
  }

  /// Call with the last plan of a run.
  func end(_ run: PackingRun, after plan: DiskPlan, _ layout: DiskLayout) {
    if isSweeping, CleaningPlanner(layout).isSwept { isSweeping = false }
    // Packs keep their turn until the rule about dead records has had its own.
    if case .step(_, let reason) = plan, reason == .deadPack || reason == .smallPacks { return }
    guard plan != .wait(.nextRun) || layout.wantsSpace, run.began >= turn.at else { return }
    let packs: [PackSummary] = engine.localPacks
    let seen: [PackSummary] = placesInTurn(packs).map { packs[$0] }
    // Looking up very many logs takes at most a hundredth of the time.
    turn.at = run.began + seen.reduce(UInt64(0)) { $0 + 50_000 * $1.logCount }
    turn.after = seen.count < 2 + Self.packsInTurn ? 0 : seen.last?.indexes.upperBound ?? 0
  }

  // MARK: What is live

  /// The size that a pack of this file would have. Reads only the entries that no earlier count covers.
  func count(_ file: LogFile, _ run: PackingRun, rest: () -> Void) throws(CommitLogError) -> UInt64
  {
    var census = Census(from: file.first, run.liveness, at: run.began, after: censuses[key(file)])
    if let known = censuses[key(file)], known.nextIndex <= file.last + 1,
      known.leastLiveBytes(run) == known.liveBytes
    {
      census = known
    }
    let reader = PieceReader(engine, reach: .disk, prefersPacks: file.isPack)
    try census.count(through: file.last, reader, run.liveness, rest: rest)
    censuses[key(file)] = census
    return census.liveBytes
  }

  /// Keeps a copy that has turned out too large from being planned again.
  func note(_ file: LogFile, _ size: DiskStep.Size, took bytes: UInt64) {
    switch size {
    case .smaller: censuses[key(file)]?.correct(to: bytes)
    case .compressed: incompressible.insert(file.indexes)
    case .noLarger, .unlimited: futile.insert(file.indexes)
    }
  }

  func forget(packAt first: UInt64) { censuses[Key(first: first, isCopy: true)] = nil }

  private func key(_ file: LogFile) -> Key {
    Key(first: file.first, isCopy: file.isPack && file.kind != .linkedSegment)
  }

  /// Where space is wanted, an estimate is what is live at least. Otherwise it is what is likely, and a file whose turn it is
  /// not counts as live.
  private func estimateLive(in layout: inout DiskLayout, _ packs: [PackSummary], _ run: PackingRun)
  {
    let (wantsSpace, liveness): (Bool, Liveness) = (layout.wantsSpace, run.liveness)
    let inTurn: [Int] =
      run.began >= turn.at && run.terms.pressure < .high ? placesInTurn(packs) : []
    for (place, file) in layout.files.enumerated() {
      let hasTurn: Bool = place == packs.count || inTurn.contains(place)
      guard wantsSpace || hasTurn,
        !file.isPack
          || !liveness.isAllLive(packs[place], maxLogs: hasTurn ? .max : UInt64(Census.maxLogs))
      else {
        layout.files[place].live = .estimated(file.bytes)
        continue
      }
      layout.files[place].isCompacted =
        file.isPack && hasTurn && liveness.logs.vectorBytes > 0
        && !packs[place].allLogs { id, _ in liveness.records(of: id)?.removed.isEmpty != false }
      guard let census = censuses[key(file)], census.nextIndex <= file.last + 1 else { continue }
      let least: UInt64 = census.leastLiveBytes(run)
      layout.files[place].live =
        census.nextIndex > file.last && least == census.liveBytes
        ? .counted(least) : .estimated(wantsSpace ? least : census.likelyLiveBytes(run))
    }
  }

  private func placesInTurn(_ packs: [PackSummary]) -> [Int] {
    let places: [Int] = packs.indices.filter { packs[$0].isSorted && packs[$0].bytes > 0 }
    let later: ArraySlice<Int> = places.dropFirst(2).drop {
      packs[$0].indexes.upperBound <= turn.after
    }
    return Array(places.prefix(2) + later.prefix(Self.packsInTurn))
  }

  // MARK: The oldest segment

  private func isOldestPinned(_ liveness: Liveness) -> Bool {
    guard let last = engine.segmentEnds.first else { return false }
    let start: UInt64 = max(liveness.offsets.lowerBound, engine.firstOffset)
    // A record whose entry is unknown may be in a pack.
    if start < liveness.offsets.upperBound,
      (try? engine.lastIndex(before: start, reach: .disk)) ?? 0 < last
    {
      return true
    }
    return liveness.logs.lastUnneeded < last || missing.lacksRecords(liveness)
  }

  /// After an upgrade, only links lead to the last deleted records of logs. The first sorted pack waits up to a minute until
  /// the leader has stored those places.
  private func leaderNeedsLinks(_ run: PackingRun) -> Bool {
    let began: Instant = firstSortingRun ?? run.began
    guard engine.featureLevel >= FeatureLevel.sortedPacks, run.began.since(began) < 60_000_000_000
    else { return false }
    firstSortingRun = began
    guard engine.firstIndex > 1, !engine.packs.contains(where: \.isSorted) else { return false }
    return !run.liveness.sorts
      || run.liveness.logs.limited.contains { $0.offsets.lowerBound > 0 && $0.lastDeleted == nil }
  }
}

extension LogEngine {
  /// These packs, then the segments.
  func files(with packs: [PackSummary]) -> [LogFile] {
    let files: [LogFile] = packs.map {
      LogFile(
        $0.isSorted ? .sortedPack : $0.isSegment ? .linkedSegment : .unsortedPack, $0.indexes,
        bytes: $0.bytes, rawBytes: $0.rawBytes)
    }
    return files
      + segmentSizes.map {
        LogFile($0.isOpen ? .openSegment : .segment, $0.indexes, bytes: $0.bytes)
      }
  }
}
