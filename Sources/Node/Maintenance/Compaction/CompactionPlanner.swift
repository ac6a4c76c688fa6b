import ClusterProtocol
import CommitLog
import DiskPlanner
import LogState
import Mutants

/// Decides which logs are worth a pass, and how far it may go. Ages and holds are those of a retention run.
struct CompactionPlanner {
  /// A quiet log up to this size gets a pass for any new record.
  private static let smallBytes: UInt64 = 256 << 10
  /// A high estimate of a key's share of `CompactionSettings.keyIndexBytes`.
  private static let bytesOfKey: Int = 64

  private var run: RetentionRun
  private let settings: CompactionSettings
  private let pressure: CleaningPressure
  let letters: WaitingLetters
  private let groups: GroupTable
  /// Made when the first tombstones are old enough to go.
  private var readers: TombstoneReaders?
  /// The size of each log's topic, by the id of the log.
  private var topicBytes: [UInt64: UInt64] = [:]
  /// Results of `LogStarts.lastIndex`, by the age.
  private var lastOld: [UInt64: UInt64] = [:]

  init(
    _ run: RetentionRun, _ groups: GroupTable, _ settings: CompactionSettings,
    _ pressure: CleaningPressure
  ) {
    self.run = run
    self.settings = settings
    self.pressure = pressure
    self.groups = groups
    letters = WaitingLetters(groups, run.logs)
  }

  /// The logs that have had spared letters for longer than their tombstones stay, by name.
  var holds: [CompactionStatus.Hold] {
    letters.logs.compactMap { (id: UInt64) -> CompactionStatus.Hold? in
      guard let log = run.logs[id: id], log.compacts, case let state = log.compaction,
        state.sparedSince > 0, isOld(state.sparedSince, log.tombstoneRetention, of: log),
        let group = letters.group(in: id, at: state.spared)
      else { return nil }
      return CompactionStatus.Hold(log: log.name, group: group)
    }.sorted { $0.log < $1.log }
  }

  /// Whether a letter that a pass may have spared has stopped waiting.
  func hasReleasedLetters(_ log: NamedLog) -> Bool {
    log.compaction.hasReleasedLetters(letters.offsets(in: log.id))
  }

  /// Whether `plan` may find work. Reads nothing from the disk.
  func mayBeDue(_ log: NamedLog) -> Bool {
    if hasReleasedLetters(log) { return true }
    if let first = log.compaction.tombstones.first,
      isOld(first.time, log.tombstoneRetention, entry: first.index, of: log), !keepsTombstones(log)
    {
      return true
    }
    return log.compactedEnd < log.offsets.upperBound && isWorthPass(log, upTo: log.totalBytes)
  }

  /// The records that a pass maps, and the offset before which it removes tombstones; nil if none is due.
  /// - Parameter recheckPeriod: as in `CompactionDelays`.
  mutating func plan<D: Disk>(
    _ log: NamedLog, recheckPeriod: UInt64, _ starts: LogStarts<D>, _ reader: LogReader<D>
  ) throws(CommitLogError) -> (new: Range<UInt64>, expiredEnd: UInt64)? {
    let held: UInt64 = try firstHeld(of: log, starts, reader)
    var expiredEnd: UInt64 = 0
    for mark in log.compaction.tombstones where !keepsTombstones(log) {
      let (age, isTooLong): (UInt64, Bool) = log.tombstoneRetention.addingReportingOverflow(
        timeSinceExpiry(in: log, recheckPeriod))
      guard mark.end <= held, !isTooLong, isOld(mark.time, age, entry: mark.index, of: log),
        try mark.index <= lastIndex(olderThan: log.tombstoneRetention, starts),
        try !hasYoungRecords(before: mark, of: log, starts, reader),
        mark.end <= firstUnread(of: log, starts, reader)
      else { break }
      expiredEnd = mark.end
    }
    let start: UInt64 = log.compactedEnd
    // An open record supersedes nothing: it may be aborted.
    let stable: UInt64 =
      Mutant.compactionPassesOpen.isOn ? log.offsets.upperBound : log.stableEnd
    // When full disks end the holds, a cursor still gets the latest record of each key, tombstones too.
    var end: UInt64 = run.bytesToRelease > 0 ? stable : min(stable, held)
    if start < end { end = min(end, try firstYoung(of: log, from: start, starts, reader)) }
    // After a released letter, expired tombstones have to be mapped again.
    if expiredEnd > start {
      if start < end { return (start..<end, expiredEnd) }
      expiredEnd = log.compaction.tombstones.last { $0.end <= start }?.end ?? 0
    }
    // Each pass puts off the daily one, so rechecks must include the new records.
    if start < end, expiredEnd > 0, recheckPeriod > 0 { return (start..<end, expiredEnd) }
    if start < end, isWorthPass(log, upTo: try reader.appendedBytes(before: end, of: log)) {
      return (start..<end, expiredEnd)
    }
    return expiredEnd == 0 ? nil : (start..<start, expiredEnd)
  }

  /// A reader that stores its own offset is unknown here, and cannot be told from a new one that has passed the same offset. So
  /// unless a client has chosen their retention, or Kafka's policy, tombstones stay until space or memory runs short.
  private func keepsTombstones(_ log: NamedLog) -> Bool {
    log.settings.tombstoneRetentionMs == 0 && pressure == .none
      && run.logs.reservedVectorBytes < settings.deletionVectorBytes / 4
      && log.records
        < UInt64(settings.keyIndexBytes / Self.bytesOfKey / Int(max(1, log.partitions)))
      && !log.settings.cleanupPolicy.contains("compact")
  }

  private mutating func firstUnread<D: Disk>(
    of log: NamedLog, _ starts: LogStarts<D>, _ reader: LogReader<D>
  ) -> UInt64 {
    let known: TombstoneReaders = readers ?? TombstoneReaders(run, groups)
    readers = known
    return known.firstUnread(of: log, starts, reader)
  }

  /// The start of the first part from `start` on that is younger than the lag; `.max` if none is.
  private mutating func firstYoung<D: Disk>(
    of log: NamedLog, from start: UInt64, _ starts: LogStarts<D>, _ reader: LogReader<D>
  ) throws(CommitLogError) -> UInt64 {
    let lag: UInt64 = log.compactionLag
    let last: UInt64 = try lastIndex(olderThan: lag, starts)
    guard log.parts.lastEntry ?? 0 > last || !isOld(log.lastTime, lag, of: log) else { return .max }
    let young: PartHeader? = try reader.first(of: log.parts, from: start) {
      $1 > last || !isOld($0.logTime, lag, entry: $1, of: log)
    }?.header
    return young?.baseOffset ?? .max
  }

  /// The lag may have been raised since the pass that made this expired mark.
  private mutating func hasYoungRecords<D: Disk>(
    before mark: TombstoneMark, of log: NamedLog, _ starts: LogStarts<D>, _ reader: LogReader<D>
  ) throws(CommitLogError) -> Bool {
    guard log.compactionLag > log.tombstoneRetention else { return false }
    let end: UInt64 = log.removed.endOfKept(before: mark.end)
    guard end > log.offsets.lowerBound else { return false }
    return try firstYoung(of: log, from: end - 1, starts, reader) < end
  }

  /// The tombstones of a topic's partitions expire at the same instants, so that they share one `TopicKeys`. These are up to a
  /// quarter of the retention apart, or a second for each megabyte to read, or `recheckPeriod`. Returns the nanoseconds since
  /// the last one.
  private mutating func timeSinceExpiry(in log: NamedLog, _ recheckPeriod: UInt64) -> UInt64 {
    guard log.partitions > 1 else { return 0 }
    if topicBytes[log.id] == nil {
      let all: [NamedLog] = run.logs.partitions(of: log)
      let bytes: UInt64 = all.reduce(0) { $0 + $1.bytes }
      for partition in all { topicBytes[partition.id] = bytes }
    }
    let bySize: UInt64 = min(topicBytes[log.id] ?? 0, settings.interval / 1_000) * 1_000
    let longest: UInt64 = max(1, log.tombstoneRetention / 4, bySize, recheckPeriod)
    // A power of two, so that the instants stay while the size changes.
    let period: UInt64 = UInt64(1) << (63 - longest.leadingZeroBitCount)
    return (run.now ?? 0) % period
  }

  /// A pass reads the whole log, so the new bytes must be a share of the compacted ones.
  private func isWorthPass(_ log: NamedLog, upTo end: UInt64) -> Bool {
    if pressure == .full || isOld(max(log.created, log.compaction.time), settings.interval, of: log)
    {
      return true
    }
    let start: UInt64 = min(log.totalBytes, max(log.compaction.bytes, log.start.bytes))
    let new: UInt64 = end - min(end, start)
    let compacted: UInt64 = log.bytes - min(log.bytes, log.totalBytes - start)
    let isQuiet: Bool = isOld(log.lastTime, max(log.compactionLag, settings.quietTime), of: log)
    if isQuiet, compacted <= Self.smallBytes { return true }
    return new >= (isQuiet || pressure != .none ? compacted / 16 : compacted)
  }

  /// The first record that is kept for a cursor or group; `.max` if none is.
  private mutating func firstHeld<D: Disk>(
    of log: NamedLog, _ starts: LogStarts<D>, _ reader: LogReader<D>
  ) throws(CommitLogError) -> UInt64 {
    guard log.settings.retainsForCursors(orElse: run.retainsForCursors) else { return .max }
    starts.addGroupHold(on: log, to: &run, reader)
    let needed: UInt64 = run.basis.members.holdsAll(of: log) ? 0 : run.firstNeeded[log.id] ?? .max
    let open: UInt64 = min(log.bytes, run.logs.openRecords(in: log.id).bytes)
    guard needed < log.offsets.upperBound, log.bytes - open > run.maxBytesForCursors else {
      return max(needed, log.offsets.lowerBound)
    }
    // A consumer that never comes back keeps only so much.
    let least: UInt64 = log.totalBytes - open - run.maxBytesForCursors
    let part: PartHeader? = try reader.first(of: log.parts, from: log.offsets.lowerBound) {
      part, _ in
      part.bytesBefore + part.bytes > least
    }?.header
    return max(needed, part?.baseOffset ?? log.offsets.upperBound)
  }

  /// Log times never go back, so they stay in the future after a majority's fast clocks are corrected. Meanwhile it is enough
  /// that this server has had `entry`, by default that of the log's last record, for so long.
  private func isOld(_ time: UInt64, _ age: UInt64, entry: UInt64? = nil, of log: NamedLog) -> Bool
  {
    guard let now = run.now else { return age == 0 }
    if now - min(now, time) >= age { return true }
    guard max(log.lastTime, log.compaction.time) > now, let index = entry ?? log.parts.lastEntry
    else { return false }
    return index <= run.ages.lastIndex(olderThan: age, at: run.began)
  }

  private mutating func lastIndex<D: Disk>(olderThan age: UInt64, _ starts: LogStarts<D>)
    throws(CommitLogError) -> UInt64
  {
    guard age > 0 else { return run.applied }
    if let known = lastOld[age] { return known }
    let index: UInt64 = try starts.lastIndex(olderThan: age, run)
    lastOld[age] = index
    return index
  }
}

extension NamedLog {
  /// In nanoseconds, like the next one.
  var compactionLag: UInt64 { Self.nanoseconds(ofSetting: settings.effectiveCompactAfterMs) }
  var tombstoneRetention: UInt64 {
    Self.nanoseconds(ofSetting: settings.effectiveTombstoneRetentionMs)
  }

  private static func nanoseconds(ofSetting milliseconds: Int64) -> UInt64 {
    min(UInt64(milliseconds), UInt64.max / 1_000_000) * 1_000_000
  }
}

extension LogReader {
  /// The size of the parts that a log has ever had before the one with `offset`.
  func appendedBytes(before offset: UInt64, of log: NamedLog) throws(CommitLogError) -> UInt64 {
    guard offset < log.offsets.upperBound else { return log.totalBytes }
    let part: PartHeader? = try first(of: log.parts, from: max(offset, log.offsets.lowerBound)) {
      _, _ in true
    }?.header
    return part?.bytesBefore ?? log.totalBytes
  }
}
