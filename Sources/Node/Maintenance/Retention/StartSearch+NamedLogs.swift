import ClusterProtocol
import CommitLog
import LogState
import Mutants

/// A change that retention proposes for a named log, and the settings and graces from which it follows.
package struct LogTrim: Sendable {
  var change: LogChange
  let settings: LogSettings
  /// Nil if the change does not depend on them.
  var graces: RetentionGraces?
  /// If the log is deleted because it is idle: the last entry that has used it.
  let lastUse: UInt64?
}

/// Retention of named logs. Each has a start of its own. It removes a segment that lies before the starts of all logs.
extension StartSearch {
  /// Maximum number of logs that one run changes.
  private static var maxTrims: Int { 10_000 }

  /// The changes that the limits of the named logs ask for.
  func trims() throws(CommitLogError) -> [LogTrim] {
    let limited: [NamedLog] = run.logs.limited
    // Membership and open records are stored as a read, so that a log has its whole idle time after them.
    let unread: [NamedLog] = limited.filter {
      run.mayExpireIdleLogs && run.now.map($0.needsReport) == true
    }
    let used: Set<UInt64> = run.basis.members.used(
      of: unread, retainsForCursors: run.retainsForCursors
    )
    .union(unread.filter { $0.firstOpenIndex != nil }.map(\.id))
    func needsChange(_ log: NamedLog) -> Bool { isDue(log) || used.contains(log.id) }
    var due = limitsAll ? run.logs.all.filter(needsChange) : limited.filter(needsChange)
    if due.count > Self.maxTrims {
      // Other logs in each run, so that all logs get their turn.
      let first = Int(run.applied % UInt64(due.count) * 7919) % due.count
      due = Array((due[first...] + due[..<first]).prefix(Self.maxTrims))
    }
    var trims: [LogTrim] = []
    for log in due {
      let found: LogTrim? = try visit(log.id) { () throws(CommitLogError) -> LogTrim? in
        try trim(of: log, isRead: used.contains(log.id))
      }
      if let found { trims.append(found) }
    }
    return trims
  }

  private func trim(of log: NamedLog, isRead: Bool) throws(CommitLogError) -> LogTrim? {
    var change: LogChange = LogChange(of: log.id)
    change.isRead = isRead
    var isIdle: Bool = run.mayExpireIdleLogs && !isRead && log.isIdle(at: run.now)
    if isIdle { isIdle = try log.lastUse.index <= lastIndex(olderThan: log.idleTime) }
    change.deletes = isIdle || log.hasExpired(at: run.now)
    if !change.deletes, !log.offsets.isEmpty || !log.graces.all.isEmpty {
      let old: UInt64 = try lastIndex(olderThan: run.defaults.limits(of: log.settings).age)
      do throws(CommitLogError) {
        let graces: RetentionGraces = try graces(of: log, lastOld: old)
        if graces != log.graces { change.graces = graces }
        if !log.offsets.isEmpty {
          change.start = try start(of: log, with: graces, lastOld: old)
        }
      } catch {
        // A pack that is missing or damaged must not keep the other logs from their limits.
        guard error != .needsStore, !engine.packFaults.isEmpty, error.damagedSegment == nil else {
          throw error
        }
      }
    }
    guard change.deletes || isRead || change.graces != nil || change.start ?? log.start != log.start
    else { return nil }
    if let start = change.start, start.offset > log.offsets.lowerBound {
      change.deletedEnd = try deletedEnd(before: start.offset, of: log)
    } else if let start = change.start {
      // Once `deletedIndex` is stored, packs drop the part with the last deleted record.
      change.deletedEnd = try lateDeletedEnd(of: log, inOrBefore: start.deletedIndex)
    }
    return LogTrim(
      change: change, settings: log.settings, graces: log.graces,
      lastUse: isIdle ? log.lastUse.index : nil)
  }

  private func graces(of log: NamedLog, lastOld: UInt64) throws(CommitLogError) -> RetentionGraces {
    guard let defaultGrace = run.defaultGrace else { return RetentionGraces() }
    var isOverdue: Bool = false
    if log.stableEnd < log.offsets.upperBound, log.graces.all.last?.stableEnd != log.stableEnd {
      isOverdue = try firstWithinLimits(of: log, lastOld: lastOld) > log.stableEnd
    }
    let age: UInt64 = run.defaults.limits(of: log.settings).age
    return log.graces.next(
      for: log, isOverdue: isOverdue, length: age > 0 ? age : defaultGrace, at: run.now)
  }

  /// Whether a log may exceed a limit. Reads nothing from the disk.
  private func isDue(_ log: NamedLog) -> Bool {
    if log.hasExpired(at: run.now) || log.isIdle(at: run.now) { return true }
    if !log.graces.all.isEmpty { return true }
    guard !log.offsets.isEmpty else { return false }
    if log.start.isRough { return true }
    guard log.records > 0 else { return false }
    if let needed = run.firstNeeded(of: log), needed <= log.start.offset,
      log.bytes <= run.maxBytesForCursors, log.firstOpenIndex == nil
    {
      return false
    }
    let (settings, limits) = (log.settings, run.defaults.limits(of: log.settings))
    return limits.bytes > 0 && log.bytes >= limits.bytes + log.start.partBytes
      || log.start.time < limits.oldestTime(at: run.now)
      || settings.retentionRecords > 0 && log.records > settings.retentionRecords
  }

  /// The first offset that a log's limits keep. As with the default log, at least the bytes of the limit are kept.
  /// - Parameter lastOld: the last entry that may expire.
  func firstKept(of whole: NamedLog, lastOld: UInt64) throws(CommitLogError) -> UInt64 {
    var log: NamedLog = whole
    // Open records may be aborted, so they must not displace others.
    if log.firstOpenIndex != nil, !Mutant.retentionPassesOpen.isOn {
      log.remove(run.logs.openRecords(in: log.id))
    }
    let byLimits: UInt64 = try firstWithinLimits(of: log, lastOld: lastOld)
    let offset: UInt64 =
      Mutant.retentionPassesOpen.isOn ? byLimits : min(byLimits, log.stableEnd)
    guard let needed = run.firstNeeded(of: log), needed < offset else { return offset }
    // A consumer that never comes back keeps only so much.
    let part = try reader.first(of: log.parts, from: log.offsets.lowerBound) { part, _ in
      part.endOffset > offset
    }?.header
    let most =
      (part.map { log.bytes(from: $0.baseOffset, after: $0.bytesBefore) } ?? 0)
      + run.maxBytesForCursors
    let held: UInt64 = try first(of: log) { bytesAfter, _, _ in bytesAfter < most }
    return min(offset, max(needed, held))
  }

  /// Like `firstKept`, without regard to transactions and cursors.
  private func firstWithinLimits(of log: NamedLog, lastOld: UInt64) throws(CommitLogError) -> UInt64
  {
    let limits: Retention = run.defaults.limits(of: log.settings)
    let oldestTime: UInt64 = limits.oldestTime(at: run.now)
    let oldestTrusted: UInt64 = run.oldestTrustedTime(log.settings)
    let kept: UInt64 = try first(of: log) { bytesAfter, time, index in
      (limits.bytes == 0 || bytesAfter < limits.bytes)
        && (time >= oldestTime || index > lastOld && time >= oldestTrusted)
    }
    let records: Int64 = log.settings.retentionRecords
    guard records > 0 else { return kept }
    return max(kept, log.removed.start(ofLast: UInt64(records), in: 0..<log.offsets.upperBound))
  }

  /// Where the first part that `isKept` accepts begins, or else the log's end.
  private func first(
    of log: NamedLog,
    where isKept: (_ bytesAfter: UInt64, _ time: UInt64, _ index: UInt64) -> Bool
  ) throws(CommitLogError) -> UInt64 {
    if let missing = try reader.missingParts(of: log),
      isKept(missing.bytesAfter, missing.time, missing.index)
    {
      return log.offsets.lowerBound
    }
    return try reader.first(of: log.parts, from: log.offsets.lowerBound) { part, index in
      isKept(
        log.bytes(from: part.endOffset, after: part.bytesBefore + part.bytes), part.logTime, index)
    }?.header.baseOffset ?? log.offsets.upperBound
  }

  /// Where a log has to start.
  private func start(
    of log: NamedLog, with graces: RetentionGraces, lastOld: UInt64
  ) throws(CommitLogError) -> NamedLogStart {
    let kept: UInt64 = min(
      try firstKept(of: log, lastOld: lastOld), graces.all.first?.offset ?? .max)
    let offset: UInt64 = log.start(deletingBefore: max(log.offsets.lowerBound, kept))
    // This server cannot tell in which entry such a start lies.
    if let missing = try reader.missingParts(of: log),
      log.removed.firstKept(from: offset) < missing.endOffset
    {
      return log.start
    }
    var start: NamedLogStart
    if let part = try reader.first(of: log.parts, from: offset, where: { _, _ in true }) {
      start = NamedLogStart(offset, in: part.header, of: part.index)
      // After a truncation into open records, the bytes depend on how their transaction ends.
      start.isRough = log.start.isRough && log.stableEnd == log.start.offset
    } else {
      // Records may have been appended since the run began.
      start = NamedLogStart(roughly: offset)
      (start.index, start.bytes, start.isRough) = (
        run.applied + 1, log.totalBytes, offset == log.offsets.upperBound
      )
    }
    // The vector still counts the removed records that follow the start.
    let removed: UInt64 = log.removed.bytes(in: offset..<log.removed.firstKept(from: offset))
    start.bytes = max(log.start.bytes, start.bytes - min(start.bytes, removed))
    // That is too little if they reach into the first remaining part.
    if removed > 0, offset > 0,
      let last = try reader.first(of: log.parts, from: offset - 1, where: { _, _ in true })?.header,
      last.baseOffset < offset
    {
      start.bytes = max(start.bytes, last.bytesBefore + (last.endOffset == offset ? last.bytes : 0))
    }
    if offset > 0, engine.featureLevel >= FeatureLevel.sortedPacks {
      let known: RunPlace? = offset == log.start.offset ? log.lastDeleted : nil
      var place: RunPlace? = known
      do throws(CommitLogError) {
        if known == nil { place = try reader.place(before: offset, of: log.parts) }
      } catch {
        // The truncation has given up a lost object. A later run will do.
        guard case .remote(_, true, _) = error else { throw error }
        place = (start.index, 0)
      }
      (start.deletedIndex, start.deletedPosition) = place ?? (0, 0)
    }
    // Removed records leave the disk only by packing. Without a pack, a server with an older state would take them for lost.
    if log.removed.contains(offset) { start.index = max(log.start.index, start.deletedIndex) }
    return start
  }
}

extension NamedLog {
  /// The size of the remaining records from a part's boundary on, before which `appended` bytes lie. If a removed run spans the
  /// boundary, it is less, so that retention keeps more.
  func bytes(from offset: UInt64, after appended: UInt64) -> UInt64 {
    let first: UInt64 = removed.contains(offset) ? removed.endOfKept(before: offset) : offset
    return totalBytes - min(totalBytes, appended + removed.bytes(in: first..<UInt64.max))
  }
}

extension LogSettings {
  /// The first offset that the limit on records keeps, in a log that ends at `end`.
  func firstKept(of end: UInt64) -> UInt64 {
    retentionRecords > 0 ? end - min(end, UInt64(retentionRecords)) : 0
  }
}

extension Retention {
  /// Records that were appended before this time have expired; 0 if none has.
  func oldestTime(at now: UInt64?) -> UInt64 {
    guard age > 0, let now else { return 0 }
    return now - min(now, age)
  }
}
