package import CommitLog
import LogState
import Raft
import Synchronization

/// Tells live records from dead ones, as of one committed entry.
package struct Liveness: Sendable {
  /// The last entry that this server has applied.
  package let index: UInt64
  /// The entry as of which the other fields are: `index`, or that of a `StateAhead`.
  let asOfIndex: UInt64
  /// All servers remove the entries up to this one.
  let lastRemovable: UInt64
  let logs: LogTable
  /// The default log's offsets.
  let offsets: Range<UInt64>
  /// The later one of the cluster time and this machine's clock, in nanoseconds since 1970; nil if the first is unknown.
  let now: UInt64?

  /// Whether `logs` lead to parts that are not on this disk yet.
  var isAhead: Bool { asOfIndex > index }

  /// Only for parts of the entries up to `asOfIndex`.
  func isLive(_ part: PartHeader) -> Bool { isLive(log: part.log, endOffset: part.endOffset) }

  func isLive(log: UInt64, endOffset: UInt64) -> Bool {
    // The default log keeps its last deleted record, too. Its entry tells a consumer of several logs whether it has lost any.
    guard log != 0 else { return endOffset >= offsets.lowerBound }
    guard let offsets = logs[id: log]?.offsets else { return false }
    return endOffset > offsets.lowerBound
  }
}

/// The input of a packing run, which copies at most one segment and one or two packs.
package struct PackingRun: Sendable {
  let liveness: Liveness
  let began: Instant
  /// Whether packing is on, all members know packs, and retention alone may not free all that is dead.
  let mayPack: Bool
  /// Whether all members know packs that are whole segments.
  package let mayKeepSegments: Bool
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
  /// How much more free space it would take to copy a file that is worth it.
  var lackingBytes: UInt64?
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
  /// By the first entry of a segment or pack.
  var censuses: [UInt64: Census] = [:]
  /// Whether the disk was nearly full, and files that are half dead may be left.
  var isSweeping = false
  /// The id of the log that has last kept a gap open.
  var lackingLog: UInt64?
  var hasCheckedStart = false
  /// The last entry of the oldest segment, and how much of the log was dead when that segment was not worth packing.
  var measured: (through: UInt64, deadBytes: UInt64)?
}

/// Packing: the live records of old segments are copied to packs, so that a log that is kept long does not keep the dead
/// records of others on disk (docs/storage.md#packs). One thread calls these methods, but not the disk thread.
extension ReplicaDisk {
  package func pack(_ run: PackingRun) -> PackingResult {
    defer { refillReserve() }
    var result = PackingResult()
    do throws(CommitLogError) {
      // A pack is not read until the entries that have deleted what it lacks count as committed. This makes them count at
      // once after a restart; if the disk is too full for it, they count when a leader has said so.
      try engine.saveCommitMark(run.liveness.index)
      do throws(CommitLogError) {
        if let fetched = run.fetched, try !store(fetched, run) { throw .invalidPieces }
        try storeSoundRecords(run)
        if run.isStalled, !run.liveness.isAhead { result.lost = try closeDeadGaps(run) }
      } catch {
        guard case .diskFull = error else { throw error }
        // Cleaning may make the space.
        result.failure = error
      }
      if run.knowsDeletions {
        try settleMissingRecords(run.liveness)
        try restoreDefaultStart(run.liveness)
      }
      try clean(run, &result)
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

  /// Writes and installs the pack of these entries.
  /// - Parameter bytes: as for `PackWriter`.
  func write(_ indexes: ClosedRange<UInt64>, bytes: UInt64?, _ run: PackingRun)
    throws(CommitLogError)
  {
    let liveness = run.liveness
    require(
      indexes.upperBound <= liveness.asOfIndex || mutant != nil,
      "what is live in the entries \(indexes) is not known as of entry \(liveness.asOfIndex)")
    // An earlier step of this run may have used the reserve.
    refillReserve()
    let reader = PieceReader(engine, now: liveness.now, prefersPacks: true)
    let writer = try PackWriter(engine, from: indexes.lowerBound, name: "packed", bytes: bytes)
    defer { writer.discard() }
    try writer.add(
      through: indexes.upperBound, of: reader,
      asOfIndex: mutant == .stateAheadCountsAsApplied ? liveness.index : liveness.asOfIndex,
      where: liveness.isLive)
    try install(writer)
  }

  func install(_ writer: PackWriter<D>) throws(CommitLogError) {
    try writer.finish()
    // If a snapshot has replaced the log meanwhile, the pack may no longer fit. The next run sees what is to do then.
    _ = try checkpointed.withLock { (_) throws(CommitLogError) in try engine.install(writer) }
  }

  // MARK: Packs

  /// Whether a pack may be copied. A snapshot may have been installed since the run began: the logs of its entries are
  /// unknown to the run, and would look deleted.
  func isUsable(_ pack: PackSummary, _ run: PackingRun) -> Bool {
    pack.isSound && (pack.indexes.upperBound < engine.firstIndex || run.liveness.isAhead)
      && (pack.indexes.upperBound <= run.liveness.asOfIndex || mutant == .packsBeyondApplied)
  }

  /// Merges two small neighbors unless the older one is much larger. So a record is copied only a few times, and there are few files.
  private func mergePacks(_ run: PackingRun) throws(CommitLogError) -> Bool {
    let (packs, most) = (engine.packs, UInt64(engine.options.segmentBytes))
    // Merging frees next to nothing, so it does not use the reserve.
    let space = engine.disk.space(of: engine.folder)
    let free = space.total == 0 ? .max : space.free
    guard
      let (left, right) = zip(packs, packs.dropFirst()).first(where: { left, right in
        left.bytes + right.bytes <= most && left.bytes + right.bytes + 4096 <= free
          && !left.isSegment && !right.isSegment && right.indexes.upperBound < engine.firstIndex
          && left.bytes <= 2 * right.bytes + most / 256
          && isUsable(left, run) && isUsable(right, run)
      })
    else { return false }
    try write(left.indexes.lowerBound...right.indexes.upperBound, bytes: nil, run)
    return true
  }
}
