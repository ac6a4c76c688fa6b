/// Chooses the next step for a log's files: the first of these that applies.
///
/// 1. Remove the oldest segment, if a snapshot or repair requires that.
/// 2. On a nearly full disk, free all possible space.
/// 3. For an erasure, rewrite a file that has any dead record.
/// 4. Compress an uncompressed pack.
/// 5. Merge two small packs.
/// 6. Rewrite a file that is half deleted, or a quarter for a pack with a compacted log.
/// 7. Once there is space, replace a checkpoint written on a full disk.
/// 8. Compress the oldest segment when it is due.
/// 9. If space is too scarce for rules 4 and 8, compress with the help of the reserve.
package struct CleaningPlanner {
  /// Copying so much does not delay appends noticeably.
  private static let shortCopyBytes: UInt64 = 2 << 20

  private let layout: DiskLayout
  private let terms: DiskTerms
  private let mayCount: Bool
  private let packs: ArraySlice<LogFile>
  private let segments: ArraySlice<LogFile>

  package init(_ layout: DiskLayout) {
    (self.layout, terms, mayCount) = (layout, layout.terms, layout.mayCount)
    packs = layout.files.prefix { $0.isPack }
    segments = layout.files[packs.endIndex...]
  }

  /// The step of the first rule that has one.
  package var next: DiskPlan {
    if layout.awaitsUpgrade, canWait { return .wait(.upgrade) }
    if let plan = obeyCluster() { return plan }
    if let plan = freeScarceSpace() { return plan }
    if let plan = sweep() { return plan }
    if let plan = compressPack() { return plan }
    if let plan = mergeSmallPacks() { return plan }
    if let plan = dropDeadRecords() { return plan }
    if let plan = replaceStandIn() { return plan }
    if let plan = compressSegment() { return plan }
    if let plan = compressInReserve() { return plan }
    return .wait(obstacle)
  }

  /// Whether a sweep is over: all closed segments have had their turn, and no file is left that is worth copying.
  package var isSwept: Bool {
    let candidates: [LogFile] = self.candidates
    return mayCount
      && candidates.count { !$0.isPack } == segments.count { $0.kind == .segment }
      && free(candidates, deadOneIn: terms.pressure.deadOneIn) == nil
  }

  /// Whether a step may pause for appends. Dead segments have to go as fast as new ones come, and merges precede them.
  package func mayPause(for reason: DiskPlan.Reason) -> Bool {
    terms.pressure == .none && !layout.isSweeping && canWait
      && reason != .deadSegment && (reason != .smallPacks || !layout.wantsSpace)
  }

  // MARK: The rules

  /// 1. A segment goes if a snapshot or a repair needs that. Otherwise packs end at the floor: what a crash or an abandoned
  /// snapshot has left beyond it may be of another history, or the last file of the reserve.
  private func obeyCluster() -> DiskPlan? {
    guard let oldest = movableSegment else { return nil }
    guard oldest.last <= terms.goal else {
      return layout.coverage.lastPacked >= layout.coverage.floor ? .step(.cut, .leftover) : nil
    }
    guard layout.coverage.lastPacked >= oldest.last else { return moveFloor(.goal) }
    return layout.coverage.isSound(oldest.indexes) ? .step(.remove, .goal) : nil
  }

  /// 2. A nearly full disk frees what it can: the deadest files first, then checkpoints, then the open segment.
  private func freeScarceSpace() -> DiskPlan? {
    guard terms.pressure >= .high else { return nil }
    let candidates: [LogFile] = self.candidates
    for pressure in CleaningPressure.allCases where pressure > .none && pressure <= terms.pressure {
      if let plan = free(candidates, deadOneIn: pressure.deadOneIn) { return plan }
      guard mayCount else { break }
    }
    if hasLargeCheckpoints, let plan = moveFloor(.checkpoints) { return plan }
    guard let open = segments.last, open.kind == .openSegment, !layout.isFloorStuck else {
      return nil
    }
    if terms.lastEvictable > 0, segments.count == 1,
      open.bytes > max(terms.leastGainOfRoll, layout.checkpoints.current)
    {
      return .step(.roll, .eviction)
    }
    return free(openCandidate, deadOneIn: terms.pressure.deadOneIn)
  }

  /// 3. The file that is longest unchecked comes first, so that earlier sweeps end although new ones begin.
  private func sweep() -> DiskPlan? {
    guard terms.sweep > 0, terms.mayCompress, terms.ahead == nil else { return nil }
    var files: [LogFile] = packs.filter(mayCopy)
    if let oldest = segments.first, !layout.isFloorStuck, !layout.mayLackRecords,
      oldest.kind == .openSegment
        || mayCopy(oldest) && layout.coverage.lastPacked < oldest.first
          && oldest.last < layout.keptForFollowers
    {
      files.append(oldest)
    }
    files.removeAll { $0.sweptIndex >= terms.sweep || layout.room.lackingBytes(toSweep: $0) > 0 }
    return files.min { $0.sweptIndex < $1.sweptIndex }.map {
      .step($0.kind == .openSegment ? .roll : .sweep($0), .erasure)
    }
  }

  /// 4. The oldest pack that is not compressed is compressed. In this order, links still lead into the others.
  private func compressPack() -> DiskPlan? {
    guard canWait,
      let pack = packs.first(where: {
        $0.kind != .sortedPack && mayCopy($0) && !layout.futile.contains($0.indexes)
      }), mayCompress(pack)
    else { return nil }
    return .step(.copy(pack, .noLarger), .compression)
  }

  /// 5. Two small neighbors are merged, unless the older is much larger. So a record is copied only a few times.
  private func mergeSmallPacks() -> DiskPlan? {
    for (left, right) in zip(packs, packs.dropFirst())
    where left.rawBytes + right.rawBytes <= terms.segmentBytes
      && left.rawBytes <= 2 * right.rawBytes + terms.segmentBytes / 256
      && mayMerge(left) && mayMerge(right) && !layout.futile.contains(left.first...right.last)
      && layout.room.fits(.optionalPack(left.bytes + right.bytes))
    {
      return .step(.merge(left, right), .smallPacks)
    }
    return nil
  }

  /// 6. A file that is half dead is copied, and a pack with a compacted log if a quarter is.
  private func dropDeadRecords() -> DiskPlan? {
    guard terms.pressure < .high else { return nil }
    if let plan = layout.wantsSpace ? free(candidates, deadOneIn: 2) : freeOldestIfCheap() {
      return plan
    }
    for pack in packs
    where pack.kind == .sortedPack && pack.bytes > 0 && mayCopy(pack) && mayCompress(pack) {
      if let plan = free(pack, deadOneIn: pack.isCompacted ? 4 : 2) { return plan }
    }
    return nil
  }

  /// 7. The floor moves past a checkpoint that only stands in, once there is room for proper ones.
  private func replaceStandIn() -> DiskPlan? {
    guard layout.checkpoints.hasStandIn, terms.mayPack, terms.pressure < .high,
      layout.room.fits(.optionalCheckpoint(2 * layout.checkpoints.current))
    else { return nil }
    return moveFloor(.checkpoints)
  }

  /// 8. The oldest segment is compressed when it is cold. If space is low, that is done at once, unless eviction frees it.
  private func compressSegment() -> DiskPlan? {
    guard let isCold = layout.isOldestCold, let oldest = segments.first, mayCompress(oldest),
      oldest.last <= terms.applied, oldest.last < layout.keptForFollowers,
      terms.pressure == .none || oldest.last > terms.lastEvictable
    else { return nil }
    // Closing a segment costs a checkpoint.
    let isDue: Bool =
      oldest.kind == .openSegment
      ? isCold && oldest.bytes >= max(terms.segmentBytes / 64, layout.checkpoints.current / 4)
      : isCold || terms.pressure > .none
    return isDue ? moveFloor(.compression) : nil
  }

  /// 9. If the disk is too full for a copy that may free nothing, a trial measures the copy first. A cold segment that would not
  /// shrink is linked on a nearly full disk, so that the next one has its turn.
  private func compressInReserve() -> DiskPlan? {
    guard terms.pressure > .none, terms.mayCompress, terms.ahead == nil,
      let isCold = layout.isOldestCold
    else { return nil }
    func isUntried(_ file: LogFile) -> Bool {
      !layout.incompressible.contains(file.indexes) && !layout.futile.contains(file.indexes)
        && (terms.pressure >= .high || !mayCompress(file))
    }
    if let pack = packs.first(where: {
      $0.kind != .sortedPack && $0.bytes > 0 && mayCopy($0) && isUntried($0)
    }) {
      return .step(.copy(pack, .compressed), .compression)
    }
    guard let oldest = movableSegment, mayCopy(oldest), !layout.mayLackRecords,
      layout.coverage.lastPacked < oldest.first, oldest.last < layout.keptForFollowers,
      oldest.last > terms.lastEvictable
    else { return nil }
    if isUntried(oldest) { return .step(.copy(oldest, .compressed), .compression) }
    let mayLink: Bool = terms.pressure >= .high && terms.mayLink && layout.hasHardLinks
    return isCold && mayLink ? .step(.link(oldest), .compression) : nil
  }

  /// Why no rule has a step.
  private var obstacle: DiskPlan.Wait {
    guard mayCount else { return .nextRun }
    let lacking: [UInt64] = (layout.wantsSpace ? candidates + openCandidate : [])
      .filter { isWorthCopying($0, deadOneIn: terms.pressure.deadOneIn) }
      .map { layout.room.lackingBytes(for: .smallerPack($0.live.bytes)) }
    if let bytes = lacking.filter({ $0 > 0 }).min() { return .space(bytes) }
    if let wanted = layout.coverage.wanted(goal: terms.goal) { return .fetch(wanted) }
    if layout.isFloorStuck { return .retry }
    if layout.mayLackRecords { return .entries }
    guard terms.pressure < .high, let oldest = movableSegment else { return .nothing }
    return oldest.last >= terms.needed ? .follower : .nothing
  }

  // MARK: Freeing a file

  /// While there is enough space, a long copy waits: it would slow down appends, and its records may die meanwhile.
  private func freeOldestIfCheap() -> DiskPlan? {
    guard let oldest = candidateSegments.first,
      layout.bytes.less(layout.liveBytes) >= oldest.packBytes / 2,
      oldest.live.bytes <= Self.shortCopyBytes || layout.exceedsTwiceTheLive(bySegments: 2)
    else { return nil }
    return free(oldest, deadOneIn: 2)
  }

  private func free(_ files: [LogFile], deadOneIn divisor: UInt64) -> DiskPlan? {
    for file in files {
      if let plan = free(file, deadOneIn: divisor) { return plan }
    }
    return nil
  }

  /// The next step toward replacing a file, if that is worth it and has room. The segments before it have to go first.
  private func free(_ file: LogFile, deadOneIn divisor: UInt64) -> DiskPlan? {
    guard isWorthCopying(file, deadOneIn: divisor), file.isPack || !layout.isFloorStuck else {
      return nil
    }
    let reason: DiskPlan.Reason = file.isPack ? .deadPack : .deadSegment
    guard case .counted(let bytes) = file.live else {
      return mayCount ? .step(.count(file), reason) : nil
    }
    guard layout.room.fits(.smallerPack(bytes)) else { return nil }
    if file.kind == .segment { return moveFloor(reason, deadOneIn: divisor) }
    return .step(file.isPack ? .copy(file, .smaller) : .roll, reason)
  }

  /// The next step toward replacing the oldest segment: by a compressed copy if there is room to try, by a smaller one
  /// if that is worth it, and otherwise by itself.
  private func moveFloor(_ reason: DiskPlan.Reason, deadOneIn divisor: UInt64 = 2) -> DiskPlan? {
    if segments.first?.kind == .openSegment, !layout.isFloorStuck { return .step(.roll, reason) }
    guard let oldest = movableSegment, layout.coverage.lastPacked < oldest.last else { return nil }
    if layout.mayLackRecords { return terms.pressure >= .high ? .step(.settle, reason) : nil }
    // A copy verifies the records, so it tells whether a damaged segment has to be fetched.
    let mayLink: Bool =
      terms.mayLink && layout.hasHardLinks && layout.coverage.lastPacked < oldest.first
      && oldest.last > terms.damaged
    if terms.pressure < .full, mayCompress(oldest), !layout.futile.contains(oldest.indexes) {
      return .step(.copy(oldest, .noLarger), reason)
    }
    guard case .counted(let bytes) = oldest.live else { return .step(.count(oldest), reason) }
    if isWorthCopying(oldest, deadOneIn: divisor), layout.room.fits(.smallerPack(bytes)) {
      return .step(.copy(oldest, .smaller), reason)
    }
    if mayLink { return .step(.link(oldest), reason) }
    let mayGrow: Bool = terms.pressure < .high || oldest.last <= terms.damaged
    return mayGrow || bytes <= oldest.packBytes ? .step(.copy(oldest, .unlimited), reason) : nil
  }

  // MARK: Which files

  /// The oldest segment comes first, since it needs no other step. Of the packs, the largest does: the file that a step
  /// frees becomes the reserve for the next.
  private var candidates: [LogFile] {
    let closed: [LogFile] = candidateSegments
    var files: [LogFile] = Array(closed.prefix(1))
    files += closed.dropFirst().reversed()
    files += packs.filter { $0.bytes > 0 && mayCopy($0) }.sorted { $0.bytes > $1.bytes }
    return files
  }

  /// The closed segments whose dead records may move the floor, the oldest first.
  private var candidateSegments: [LogFile] {
    var closed: [LogFile] = segments.filter { $0.kind == .segment }
    if terms.pressure < .high {
      guard layout.isOldestPinned || layout.isSweeping else { return [] }
      // The newest stays for followers and consumers that lag a little.
      if terms.pressure == .none, !layout.isSweeping { _ = closed.popLast() }
      if !layout.exceedsTwiceTheLive(bySegments: DiskLayout.segmentsForFollowers) {
        closed.removeAll { $0.last >= terms.needed }
      }
    }
    return closed.filter(mayCopy)
  }

  private var openCandidate: [LogFile] {
    segments.suffix(1).filter { $0.kind == .openSegment && terms.pressure >= .high && mayCopy($0) }
  }

  /// The oldest segment, if it is closed and applied.
  private var movableSegment: LogFile? {
    guard let oldest = segments.first, oldest.kind == .segment, !layout.isFloorStuck else {
      return nil
    }
    return oldest.last <= terms.applied ? oldest : nil
  }

  private var canWait: Bool { terms.pressure < .high && terms.goal < layout.coverage.floor }

  /// Whether much of the oldest checkpoint's state is deleted, or those of a full disk take as much as its dead records would.
  private var hasLargeCheckpoints: Bool {
    guard terms.mayPack, terms.mayLink, case let sizes = layout.checkpoints else { return false }
    if sizes.oldest > sizes.current * 3 / 2 + terms.leastGainOfRoll { return true }
    guard terms.pressure == .full, let oldest = movableSegment else { return false }
    return sizes.largestLater >= max(1, oldest.packBytes / CleaningPressure.high.deadOneIn)
  }

  private func isWorthCopying(_ file: LogFile, deadOneIn divisor: UInt64) -> Bool {
    file.live.bytes <= file.mostLive(deadOneIn: divisor)
      && (file.kind != .openSegment || file.live.bytes + terms.leastGainOfRoll < file.packBytes)
  }

  /// Whether it is known what is live in a file, and that can be read. The logs of later entries would look deleted.
  private func mayCopy(_ file: LogFile) -> Bool {
    guard terms.mayPack else { return false }
    guard file.isPack else { return file.last <= terms.applied && file.last > terms.damaged }
    return layout.coverage.isSound(file.indexes)
      && file.last <= terms.ahead ?? min(terms.applied, layout.coverage.floor - 1)
  }

  /// A follower cannot read a pack that lacks records by a deletion ahead of it. That must not spread to a neighbor's records.
  private func mayMerge(_ pack: LogFile) -> Bool {
    pack.kind != .linkedSegment && pack.last < layout.coverage.floor && mayCopy(pack)
      && (terms.ahead == nil || pack.bytes == 0)
  }

  private func mayCompress(_ file: LogFile) -> Bool {
    terms.mayCompress && layout.room.fits(.optionalPack(file.bytes))
  }
}
