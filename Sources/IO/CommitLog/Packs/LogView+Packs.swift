import Synchronization

/// Look-ups in the packs. They count only for entries before the first segment, the floor.
extension LogView {
  /// The default log's first offset in the segments.
  var floorOffset: UInt64 { segments[0].baseOffset }

  /// Whether a link into this entry cannot be followed: a `PackSearch` finds the parts up to there.
  func isUnlinked(_ index: UInt64) -> Bool { index <= lastSorted && index < firstIndex }

  /// With the gaps. Work that recurs must not look at the others, of which there may be 100,000.
  var localPacks: ArraySlice<Pack<File>> {
    let first: Int = packs.indices.firstMatch { !packs[$0].isRemote }
    return packs[first...]
  }

  var packsBelowFloor: ArraySlice<Pack<File>> {
    packs.isEmpty || firstIndex == 1 ? [] : packs[...packs.place(ofIndex: firstIndex - 1)]
  }

  /// False for a gap, and for a pack that lacks records of whose deletion this server does not know yet: a reader would
  /// take them for lost, or not notice them at all.
  func mayRead(_ pack: Pack<File>) -> Bool {
    !pack.isGap && pack.header.asOfIndex <= tail.commitMark
  }

  func checkReadable(_ packs: some Sequence<Pack<File>>) throws(CommitLogError) {
    if let pack = packs.first(where: { !mayRead($0) }) {
      throw .incomplete(entries: pack.header.indexes)
    }
  }

  func checkPacksReadable() throws(CommitLogError) {
    let isRemoteReadable: Bool = evictedBox?.asOfIndex ?? 0 <= tail.commitMark
    try checkReadable(packsBelowFloor.dropFirst(isRemoteReadable ? localPacks.startIndex : 0))
  }

  /// The pack that covers an entry before the floor; nil if the log has no packs.
  func pack(ofIndex index: UInt64) throws(CommitLogError) -> Pack<File>? {
    guard !packs.isEmpty else { return nil }
    let pack = packs[packs.place(ofIndex: index)]
    try checkReadable(CollectionOfOne(pack))
    return pack
  }

  /// No records of earlier entries are on this disk, or to be fetched.
  var firstKeptIndex: UInt64 {
    guard let pack = packs.first(where: { !mayRead($0) || $0.header.count > 0 }) else {
      return firstIndex
    }
    return min(firstIndex, mayRead(pack) ? pack.header.firstKept : pack.header.firstIndex)
  }

  /// The same for the offsets of the default log.
  var firstOffset: UInt64 {
    var pack: Pack<File>? = placesOfDefault.first.map { packs[$0] }
    if pack?.isRemote != true { pack = localPacks.first { $0.isGap || $0.header.defaultCount > 0 } }
    return min(floorOffset, pack?.header.defaultStart ?? .max)
  }

  /// The packs with records of the default log that are neither deleted nor in a segment.
  var defaultPacks: [Pack<File>] {
    guard startOffset < floorOffset else { return [] }
    return packsBelowFloor.filter { $0.isGap || $0.header.defaultEnd > startOffset }
  }

  /// The size of the default log's records in those.
  var packedDefaultBytes: UInt64 {
    guard startOffset < floorOffset, let pack = defaultPack(from: startOffset) else { return 0 }
    let first: Int = packs.place(ofIndex: pack.header.firstIndex)
    let before: [UInt64] = evictedBox?.defaultBytesBefore ?? []
    // The last remote pack may be only a part of its object.
    let rest: Int = max(first, min(before.count, packsBelowFloor.count) - 1)
    let remote: UInt64 = rest > first ? before[rest] &- before[first] : 0
    return packsBelowFloor.dropFirst(rest).reduce(remote) { $0 + $1.header.defaultBytes }
  }

  /// The offset after the default log's evicted records; 0 if there are none.
  var evictedDefaultEnd: UInt64 {
    let count: Int = placesOfDefault.indices.firstMatch { !packs[placesOfDefault[$0]].isRemote }
    return count == 0 ? 0 : packs[placesOfDefault[count - 1]].header.defaultEnd
  }

  /// The first pack with the default log's record `offset` or a later one.
  func defaultPack(from offset: UInt64) -> Pack<File>? {
    let number: Int = placesOfDefault.indices.firstMatch {
      packs[placesOfDefault[$0]].header.defaultEnd > offset
        || packs[placesOfDefault[$0]].header.firstIndex >= firstIndex
    }
    guard number < placesOfDefault.count, case let pack = packs[placesOfDefault[number]],
      pack.header.firstIndex < firstIndex
    else { return nil }
    return pack
  }

  /// The piece with the default log's record `offset`, which is before the floor; nil if reading would block.
  func defaultPiece(holding offset: UInt64, _ loader: PackLoader<File>, reach: Reach = .disk)
    throws(CommitLogError) -> Piece?
  {
    var next = floorOffset
    if let pack = defaultPack(from: offset) {
      try checkReadable(CollectionOfOne(pack))
      let found: Piece? =
        try pack.header.isSorted
        ? firstDefault(in: pack, loader) { $0.part.endOffset > offset }
        : pack.defaultPiece(from: offset, reach: reach)
      guard let piece = found else { return nil }
      if piece.part.baseOffset <= offset { return piece }
      next = min(next, piece.part.baseOffset)
    }
    try checkPacksReadable()
    throw .offsetTruncated(offset: offset, start: next)
  }

  private func firstDefault(
    in sorted: Pack<File>, _ loader: PackLoader<File>, where fits: (Piece) -> Bool
  ) throws(CommitLogError) -> Piece? {
    let header: PackHeader = sorted.header
    var search: PackSearch<File> = PackSearch(.default, from: header.defaultStart, self, loader)
    let found: Piece? = try search.first(
      near: header.firstIndex, through: header.lastIndex, where: fits)?.piece
    try search.confirm(0..<(found?.part.baseOffset ?? header.defaultEnd))
    return found
  }

  /// The first piece before the floor that matches `fits`. All pieces after a match must match, too. Unless `ofDefault`, `fits`
  /// may use only the entry and the times.
  func firstPiece(
    ofDefault: Bool, _ loader: PackLoader<File>, skipsFaults: Bool = false,
    searchesBucket: Bool = true,
    where fits: (Piece) -> Bool
  )
    throws(CommitLogError) -> Piece?
  {
    var packs = ofDefault ? defaultPacks : Array(packsBelowFloor)
    if skipsFaults { packs.removeAll { !$0.isSound || !mayRead($0) } }
    let readable: [Pack<File>] = packs.filter(mayRead)
    var lastMiss: UInt64 = 0
    func matches(_ piece: Piece) -> Bool {
      if fits(piece) { return true }
      lastMiss = max(lastMiss, piece.index)
      return false
    }
    var found: Piece? = try firstPiece(
      in: readable.filter { !$0.isRemote }, ofDefault: ofDefault, loader, where: matches)
    if lastMiss == 0, searchesBucket,
      let remote = try firstPiece(
        in: readable.filter(\.isRemote), ofDefault: ofDefault, loader, where: matches),
      remote.index <= lastEvicted
    {
      found = remote
    }
    // Only a pack between those two pieces could have an earlier match.
    try checkReadable(
      packs.filter { $0.header.lastIndex > lastMiss && $0.header.firstIndex < found?.index ?? .max }
    )
    return found
  }

  private func firstPiece(
    in packs: [Pack<File>], ofDefault: Bool, _ loader: PackLoader<File>, where fits: (Piece) -> Bool
  )
    throws(CommitLogError) -> Piece?
  {
    func rows(_ pack: Pack<File>) -> Range<Int> {
      ofDefault ? pack.header.defaultRows : pack.header.rows
    }
    func first(in pack: Pack<File>, onlyLast: Bool) throws(CommitLogError) -> Piece? {
      guard let last = pack.sections.last?.last else {
        return try pack.first(of: onlyLast ? rows(pack).suffix(1) : rows(pack), where: fits)
      }
      if ofDefault { return try firstDefault(in: pack, loader, where: fits) }
      return onlyLast ? (fits(last) ? last : nil) : try loader.first(in: pack, where: fits)
    }
    let packs: [Pack<File>] = packs.filter { !rows($0).isEmpty }
    let place: Int = try packs.indices.firstMatch { (place) throws(CommitLogError) in
      try first(in: packs[place], onlyLast: true) != nil
    }
    guard place < packs.count, let piece = try first(in: packs[place], onlyLast: false) else {
      return nil
    }
    return piece.index < firstIndex ? piece : nil
  }

  /// The last piece that was stored before `time`, among those in the sound packs before the floor. Among evicted entries
  /// it may be an earlier one, so that an outage of the bucket is no error.
  func lastPiece(ofDefault: Bool, storedBefore time: UInt64, _ loader: PackLoader<File>)
    throws(CommitLogError) -> Piece?
  {
    // The times come from several clocks, so they may go back. But what precedes an old piece is old.
    var last: Piece?
    func isYoung(_ piece: Piece) -> Bool {
      guard piece.storedBy < time, piece.index < firstIndex else { return true }
      if piece.index >= last?.index ?? 0 { last = piece }
      return false
    }
    if !ofDefault {
      for pack in packs.prefix(while: \.isRemote) { _ = pack.sections.first { isYoung($0.last) } }
    }
    do throws(CommitLogError) {
      _ = try firstPiece(
        ofDefault: ofDefault, loader, skipsFaults: true, searchesBucket: ofDefault, where: isYoung)
    } catch {
      guard error.isRemote, error != .needsStore else { throw error }
    }
    return last
  }

  /// The default log's records in packs that `retention` does not keep, pack by pack.
  /// - Parameter laterBytes: size of its records in segments.
  func expiredInPacks(
    _ retention: Retention, now: UInt64?, laterBytes: UInt64, _ loader: PackLoader<File>
  ) throws(CommitLogError) -> [ExpiredRecords] {
    // The records of a missing pack expire together with the next ones. Those that a segment still has are counted for it.
    let packs = defaultPacks.filter { !$0.isGap && $0.header.lastIndex < firstIndex }
    guard !packs.isEmpty else { return [] }
    var oldEnd: UInt64 = 0
    if retention.age > 0, let now, now > retention.age {
      oldEnd =
        try lastPiece(ofDefault: true, storedBefore: now - retention.age, loader)?.part.endOffset
        ?? 0
      for pack in packs
      where pack.isRemote && pack.sections.last?.storedBy ?? .max < now - retention.age {
        oldEnd = max(oldEnd, pack.header.defaultEnd)
      }
    }
    var kept = packs.reduce(laterBytes) { $0 + $1.header.defaultBytes }
    var expired: [ExpiredRecords] = []
    for header in packs.map(\.header) {
      kept -= header.defaultBytes
      let isTooMuch = retention.bytes > 0 && kept >= retention.bytes
      let end = min(floorOffset, header.defaultEnd, isTooMuch ? .max : oldEnd)
      guard end > max(startOffset, header.defaultStart) else { break }
      expired.append((end, header.defaultBytes, 0, isTooMuch ? .bytes : .age))
    }
    return expired
  }
}

/// Records of the default log in one file: the offset after them, their size, the last entry that may be removed with
/// them, and why.
typealias ExpiredRecords = (end: UInt64, bytes: UInt64, index: UInt64, cause: RetentionStep.Cause)
