/// How much of a log `applyRetention` keeps. It removes whole segments, oldest first, but never the newest one.
public struct Retention: Sendable, Equatable {
  /// Size to keep: the oldest segment is removed if the others have at least this many bytes. 0 = no limit by size.
  public var bytes: UInt64
  /// Time to keep records, in nanoseconds of the log's own clock: a segment is removed if its newest entry was appended
  /// longer ago. 0 = no limit by age.
  public var age: UInt64

  /// Creates a retention policy. By default it keeps everything.
  public init(bytes: UInt64 = 0, age: UInt64 = 0) {
    self.bytes = bytes
    self.age = age
  }

  var keepsEverything: Bool { bytes == 0 && age == 0 }
}

/// Records that retention keeps although its limits are exceeded, because consumers still need them.
package struct RetentionHold: Sendable, Equatable {
  /// The first record that is needed.
  package var offset: UInt64
  /// Maximum size of what is kept for this reason alone, in bytes.
  package var maxBytes: UInt64

  package init(offset: UInt64, maxBytes: UInt64) {
    self.offset = offset
    self.maxBytes = maxBytes
  }

  /// How many of these expired segments may be removed, the oldest first.
  package func removable(_ expired: [(end: UInt64, bytes: UInt64)]) -> Int {
    var kept: UInt64 = 0
    for (place, segment) in expired.enumerated().reversed() {
      kept += segment.bytes
      if segment.end <= offset || kept > maxBytes { return place + 1 }
    }
    return 0
  }
}

/// A segment that was removed from the start of the log.
public struct RetentionStep: Sendable, Equatable {
  /// Why a segment was removed.
  public enum Cause: String, Sendable {
    /// The other segments hold at least `Retention.bytes`.
    case bytes
    /// The segment's newest entry is older than `Retention.age`.
    case age
    /// An explicit request moved the log's start.
    case request
  }

  /// Why this segment was removed.
  public var cause: Cause
  /// Offsets of the removed records; empty if the segment contained only control entries.
  public var removed: Range<UInt64>
  /// Size of the removed store file in bytes.
  public var bytes: UInt64

  package init(cause: Cause, removed: Range<UInt64>, bytes: UInt64) {
    self.cause = cause
    self.removed = removed
    self.bytes = bytes
  }
}

extension LogView {
  /// Why the oldest segment may be removed at the time `now` (ns since 1970); nil if it must stay. If `now` is nil, no
  /// segment expires by age. Counts only the size of the store files: the index of a closed segment is small, and has
  /// no reserved space.
  ///
  /// - Parameter keptBytes: size of the other segments, if not all of their bytes count.
  func expiry(
    _ retention: Retention, now: UInt64?, keptBytes: UInt64? = nil
  ) throws(CommitLogError) -> RetentionStep.Cause? {
    guard segments.count > 1, !retention.keepsEverything else { return nil }
    if retention.bytes > 0 {
      let rest = keptBytes ?? segments.dropFirst().reduce(UInt64(0)) { $0 + $1.end }
      if rest >= retention.bytes { return .bytes }
    }
    if retention.age > 0, let now {
      guard !segments[0].isEmpty else { return .age }
      if let newest = try lastAppendToOldest(now: now), now - newest > retention.age { return .age }
    }
    return nil
  }

  /// The view without the segments before the default log's start, which only named logs need.
  var fromStart: LogView {
    var view = self
    view.segments.removeFirst(segment(ofOffset: startOffset))
    return view
  }

  /// The size of the default log's records in each segment.
  var defaultBytes: [UInt64] {
    segments.indices.map { number in
      segments[number].defaultBytes(
        before: number + 1 < segments.count ? segments[number + 1].baseOffset : tail.nextOffset)
    }
  }

  /// The time of the last append to the oldest segment; nil if it is unknown.
  ///
  /// There are two sources: the log time in the last entry, and the store's modification time. A slow clock makes a
  /// time too early, so the later one counts. A time after `now` comes from a fast clock and is ignored. If both are
  /// ignored, the result is the next modification time of a later segment that is not after `now`.
  private func lastAppendToOldest(now: UInt64) throws(CommitLogError) -> UInt64? {
    let stamped = try segments[0].frame(at: segments[0].index.count - 1).header.logTime
    let written = try segments[0].store.modificationTime()
    if let newest = [stamped, written].filter({ $0 <= now }).max() { return newest }
    for segment in segments.dropFirst() {
      let written = try segment.store.modificationTime()
      if written <= now { return written }
    }
    return nil
  }

  /// Whether the active segment contains entries older than `age` at the time `now`. The caller then closes it, since
  /// only closed segments can expire. Otherwise a log with few writes would keep its last segment forever.
  func activeIsOld(_ age: UInt64, now: UInt64?) throws(CommitLogError) -> Bool {
    let active = segments[segments.count - 1]
    // Do not close a segment without records: its removal frees nothing, and adds a control entry to the next one.
    guard age > 0, let now, active.baseOffset < tail.nextOffset else { return false }
    var begun = try active.frame(at: 0).header.logTime
    if begun > now {
      // `begun` is in the future, because a clock was fast. Use the last write to the previous segment instead.
      if segments.count > 1 {
        begun = try segments[segments.count - 2].store.modificationTime()
      } else if begun - now > age {
        // The segment's age is unknown: its first entry has a time far in the future. Close the segment now. Otherwise
        // it could stay open until the clock reaches that time.
        begun = 0
      }
      if begun > now { begun = try active.store.modificationTime() }
    }
    return now > begun && now - begun > age
  }
}

extension LogWriter {
  /// Removes the oldest segment, which must be closed. The log's new start is durable before the file is removed. After a
  /// crash in between, the next opening removes the file.
  fileprivate mutating func removeOldest(
    _ cause: RetentionStep.Cause, _ prepare: (_ last: UInt64) throws(CommitLogError) -> Bool
  ) throws(CommitLogError) -> RetentionStep? {
    let (oldest, next) = (view.segments[0], view.segments[1])
    guard try prepare(next.firstIndex - 1) else { return nil }
    let start = max(view.startOffset, oldest.baseOffset)
    let step = RetentionStep(
      cause: cause, removed: start..<max(start, next.baseOffset), bytes: oldest.end)
    try dropSegments(before: next, startOffset: max(view.startOffset, next.baseOffset))
    return step
  }

  /// Starts a new segment. On a full disk the old one stays active, and older segments can still be removed.
  fileprivate mutating func rollUnlessFull() throws(CommitLogError) {
    guard !livesOnReserve else { return }
    do throws(CommitLogError) {
      try orPoison { (writer) throws(CommitLogError) in try writer.roll() }
      box.publish(view)
    } catch {
      guard error.isRetryable else { throw error }
    }
  }
}

extension LogEngine {
  /// Removes the oldest segment if `retention`, or by default the policy in `options`, allows it; else returns nil.
  ///
  /// - Parameters:
  ///   - now: the current time, ns since 1970; nil if it is unknown: no segment then expires by age.
  ///   - prepare: called with the last index to be removed. Returns false to postpone the removal.
  package func applyRetention(
    by retention: Retention? = nil, now: UInt64?,
    _ prepare: (_ last: UInt64) throws(CommitLogError) -> Bool = { _ in true }
  ) throws(CommitLogError) -> RetentionStep? {
    guard case let limits = retention ?? options.retention, !limits.keepsEverything else {
      return nil
    }
    try rollIfOld(limits.age, now: now)
    return try ifWritable { (writer) throws(CommitLogError) in
      guard let cause = try writer.view.expiry(limits, now: now) else { return nil }
      return try writer.removeOldest(cause, prepare)
    }
  }

  /// The offset where the log would start if `retention` were applied at the time `now`, the index of the last entry
  /// before it, and the cause; nil if nothing may be removed. Closes the active segment if it contains entries that are
  /// too old. The size of commands, and of the records of named logs, does not count.
  ///
  /// - Parameters:
  ///   - now: as for `applyRetention`.
  ///   - hold: records to keep nevertheless.
  package func retentionTarget(
    _ retention: Retention, now: UInt64?, keeping hold: RetentionHold? = nil,
    reach: Reach
  ) throws(CommitLogError) -> (offset: UInt64, index: UInt64, cause: RetentionStep.Cause)? {
    guard !retention.keepsEverything else { return nil }
    try rollIfOld(retention.age, now: now)
    return try targetInClosedSegments(
      retention, now: now, keeping: hold, reach: reach)
  }

  /// Like `retentionTarget`, but changes nothing.
  func targetInClosedSegments(
    _ retention: Retention, now: UInt64?, keeping hold: RetentionHold?, reach: Reach
  ) throws(CommitLogError) -> (offset: UInt64, index: UInt64, cause: RetentionStep.Cause)? {
    let whole = currentView
    let view = whole.fromStart
    let sizes = view.defaultBytes
    var expired = try whole.expiredInPacks(
      retention, now: now, laterBytes: sizes.reduce(0, +), packLoader(reach))
    var (rest, kept, count) = (view, sizes.dropFirst().reduce(0, +), 0)
    while let cause = try rest.expiry(retention, now: now, keptBytes: kept) {
      rest.segments.removeFirst()
      expired.append((rest.floorOffset, sizes[count], rest.firstIndex - 1, cause))
      count += 1
      kept -= sizes[count]
    }
    count = hold?.removable(expired.map { ($0.end, $0.bytes) }) ?? expired.count
    guard let last = expired.prefix(count).last else { return nil }
    return (max(view.startOffset, last.end), last.index, last.cause)
  }

  /// Where the log starts if the records before `offset` have expired, and `hold` keeps some of them.
  package func firstOffset(keeping hold: RetentionHold, before offset: UInt64) -> UInt64 {
    let view = currentView
    let sizes = view.defaultBytes
    let expired =
      view.defaultPacks.map { ($0.header.defaultEnd, $0.header.defaultBytes) }
      .filter { $0.0 <= min(offset, view.floorOffset) }
      + (0..<view.segment(ofOffset: offset)).map { (view.segments[$0 + 1].baseOffset, sizes[$0]) }
    // Not the first offset on this disk: other servers may have earlier records that the cursor still holds.
    return max(hold.offset, expired.prefix(hold.removable(expired)).last?.0 ?? 0)
  }

  /// Closes the active segment if it contains entries older than `age`, in nanoseconds; 0 = never.
  ///
  /// - Parameter now: as for `applyRetention`.
  package func rollIfOld(_ age: UInt64, now: UInt64?) throws(CommitLogError) {
    guard age > 0, now != nil else { return }
    try ifWritable { (writer) throws(CommitLogError) in
      if try writer.view.activeIsOld(age, now: now) { try writer.rollUnlessFull() }
    }
  }

  /// Closes the active segment, unless it is empty or the disk is full.
  package func roll() throws(CommitLogError) {
    try ifWritable { (writer) throws(CommitLogError) in
      if !writer.active.isEmpty { try writer.rollUnlessFull() }
    }
  }

  /// Moves the log's start forward, by one segment at most: removes the oldest segment if it is entirely before the new
  /// start. Otherwise makes `offset` the start and returns nil.
  ///
  /// - Parameters:
  ///   - offset: the first record to keep.
  ///   - index: the last entry that may be removed, which must be committed.
  ///   - prepare: as for `applyRetention`.
  package func advanceStart(
    to offset: UInt64, through index: UInt64, cause: RetentionStep.Cause,
    _ prepare: (_ last: UInt64) throws(CommitLogError) -> Bool
  ) throws(CommitLogError) -> RetentionStep? {
    defer { forgetDroppedObjects() }
    return try ifWritable { (writer) throws(CommitLogError) in
      let (view, offset) = (writer.view, min(offset, writer.view.tail.nextOffset))
      if view.segments.count > 1, view.segments[1].firstIndex <= index + 1 {
        return try writer.removeOldest(cause, prepare)
      }
      guard offset > view.startOffset else { return nil }
      try writer.dropSegments(before: view.segments[0], startOffset: offset)
      return nil
    }
  }

  /// Index of the last entry that is entirely before the record `offset`, which must be in the log or its end. Throws
  /// `offsetTruncated` if the record was removed.
  package func lastIndex(before offset: UInt64, reach: Reach) throws(CommitLogError) -> UInt64 {
    try consistently { (view) throws(CommitLogError) in
      guard offset >= view.floorOffset else {
        guard !view.packs.isEmpty,
          let piece = try view.defaultPiece(holding: offset, packLoader(reach))
        else {
          throw .offsetTruncated(offset: offset, start: view.startOffset)
        }
        return piece.index - 1
      }
      guard offset < view.tail.nextOffset else { return view.tail.nextIndex - 1 }
      let segment = view.segments[view.segment(ofOffset: offset)]
      return try segment.frame(holding: offset).header.index - 1
    }
  }

  /// Size of the default log's records in a log that it shares with named logs, by whole segments.
  package var defaultBytes: UInt64 {
    let view = currentView
    guard !view.offsets.isEmpty else { return 0 }
    return view.fromStart.defaultBytes.reduce(view.packedDefaultBytes, +)
  }

  /// Whether the closed segments have far more entries than the default log has records in them, as when a cursor commits often.
  /// A limit by size counts only records, so it would never remove those entries.
  package var isMostlyCommands: Bool {
    let segments: [Segment<D.File>] = currentView.segments
    guard segments.count > 2, let first = segments.first, let open = segments.last else {
      return false
    }
    return open.firstIndex - first.firstIndex > 2 * (open.baseOffset - first.baseOffset) + 256
  }

  /// How much of `defaultBytes` is in files whose records all lie before `offset`.
  package func defaultBytes(before offset: UInt64) -> UInt64 {
    let view = currentView
    let packed = view.defaultPacks.map(\.header).filter { $0.defaultEnd <= offset }.map(
      \.defaultBytes)
    return (packed + view.fromStart.defaultBytes.prefix(view.fromStart.segment(ofOffset: offset)))
      .reduce(0, +)
  }

  /// Index of the last entry in the oldest segments that were last written before `time`, in nanoseconds since 1970.
  package func lastIndex(writtenBefore time: UInt64) throws(CommitLogError) -> UInt64 {
    try consistently { (view) throws(CommitLogError) in
      for segment in view.segments {
        guard try segment.store.modificationTime() >= time else { continue }
        guard segment === view.segments[0], !view.packs.isEmpty else {
          return segment.firstIndex - 1
        }
        // Covers the entries after the last piece.
        if try view.packsBelowFloor.last?.file?.modificationTime() ?? .max < time {
          return segment.firstIndex - 1
        }
        return try view.lastPiece(ofDefault: false, storedBefore: time, packLoader(.disk))?.index
          ?? 0
      }
      return view.tail.nextIndex - 1
    }
  }

  /// The offset after the default log's last record with a log time before `time`, or an earlier one if packs are missing.
  package func endOfRecords(appendedBefore time: UInt64, reach: Reach) throws(CommitLogError)
    -> UInt64
  {
    try consistently { (view) throws(CommitLogError) in
      guard view.tail.lastLogTime >= time else { return view.tail.nextOffset }
      let young: FrameHeader? = try view.firstFrame { $0.logTime >= time }?.header
      if let young, young.index > view.firstIndex { return young.baseOffset }
      var end: UInt64 = 0
      _ = try view.firstPiece(ofDefault: true, packLoader(reach), skipsFaults: true) { piece in
        if piece.part.logTime < time { end = max(end, piece.part.endOffset) }
        return piece.part.logTime >= time
      }
      return end
    }
  }

  /// Index of the last entry that is in a closed segment.
  package var lastClosedIndex: UInt64 {
    let segments = currentView.segments
    return segments[segments.count - 1].firstIndex - 1
  }
  /// Index of the last entry of each closed segment.
  package var segmentEnds: [UInt64] { currentView.segments.dropFirst().map { $0.firstIndex - 1 } }
  /// Index of the log's first entry.
  package var firstIndex: UInt64 { currentView.firstIndex }
  /// Term of the entry before the log's first one; 0 if there was none.
  package var termBefore: UInt64 { currentView.segments[0].header.termBefore }
  /// Offset of the first record on disk. The log may start at a higher offset.
  package var firstOffset: UInt64 { currentView.firstOffset }
}

extension CommitLog {
  /// Removes the segments that `Options.retention` does not keep, and returns them, oldest first. The log does not do
  /// this on its own: call this method regularly, for example once a minute.
  ///
  /// Also stores on disk how far the log was written. Without this, opening the log after a crash could take damaged
  /// records at its end for an incomplete write, and remove them. With it, opening throws `corrupt` instead. Each later
  /// `append` protects the records before it in the same way.
  ///
  /// The log's start is on disk before a file is deleted. Reads below it throw `offsetTruncated`. Works on a full disk.
  public func applyRetention() throws(CommitLogError) -> [RetentionStep] {
    try engine.saveCommitMark(engine.tail.nextIndex - 1)
    var steps: [RetentionStep] = []
    while let step = try engine.applyRetention(now: engine.options.clock()) { steps.append(step) }
    return steps
  }
}
