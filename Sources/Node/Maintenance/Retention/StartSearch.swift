import ClusterProtocol
import CommitLog
import LogState

/// One search for where logs have to start, as of one `RetentionRun`.
final class StartSearch<D: Disk> {
  let starts: LogStarts<D>
  let reader: LogReader<D>
  var run: RetentionRun
  /// The ids of the logs that are left out because the bucket is out of reach.
  private(set) var unknown: Set<UInt64> = []
  /// Results of `LogStarts.lastIndex`, by the age.
  private var lastOld: [UInt64: UInt64] = [:]

  init(_ run: RetentionRun, _ starts: LogStarts<D>, reach: Reach) {
    (self.run, self.starts, reader) = (run, starts, LogReader(starts.engine, reach: reach))
  }

  var engine: LogEngine<D> { starts.engine }
  /// Whether the servers' settings limit the logs that have no limits of their own.
  var limitsAll: Bool { run.defaults.bytes > 0 || run.defaults.age > 0 }

  func result() throws(CommitLogError) -> RetentionResult {
    addHolds(ofMembers: run.basis.members.hasSubscriptions)
    if run.bytesToRelease > 0, let released = try releaseHolds() {
      // A job must not end further holds.
      unknown = []
      return released
    }
    let (start, trims) = (try nextStart(), try trims())
    return start == nil && trims.isEmpty ? .nothing : .moveStarts(start, trims, run.basis)
  }

  /// Runs the part of the search that concerns one log; nil if the log is left out.
  /// - Parameter log: its id; 0 for the default log.
  func visit<Value>(_ log: UInt64, _ body: () throws(CommitLogError) -> Value?)
    throws(CommitLogError) -> Value?
  {
    guard run.deferred?.contains(log) != false else { return nil }
    do throws(CommitLogError) {
      return try body()
    } catch {
      // One unreadable object must not keep the other logs from their limits.
      guard error.isRemote else { throw error }
      if reader.reach < .bucket { unknown.insert(log) }
      return nil
    }
  }

  func lastIndex(olderThan age: UInt64) throws(CommitLogError) -> UInt64 {
    if let index = lastOld[age] { return index }
    let index: UInt64 = try starts.lastIndex(olderThan: age, run)
    lastOld[age] = index
    return index
  }

  /// Adds the holds of groups with several logs, and those of Kafka's members, as offsets.
  func addHolds(ofMembers: Bool) {
    let hasGroups: Bool = !run.basis.groups.isEmpty
    guard hasGroups || ofMembers else { return }
    let held: [NamedLog] = (limitsAll ? Array(run.logs.all) : run.logs.limited).filter {
      !$0.belongsToQueue && $0.settings.retainsForCursors(orElse: run.retainsForCursors)
    }
    for log in held where hasGroups { addGroupHold(on: log) }
    if hasGroups, run.settings.retainsForCursors(orElse: run.retainsForCursors) {
      addGroupHold(on: nil)
    }
    if ofMembers { run = run.addingMemberHolds(on: held) }
  }

  private func addGroupHold(on log: NamedLog?) {
    let id: UInt64 = log?.id ?? 0
    guard run.deferred?.contains(id) != false else { return }
    if starts.addGroupHold(on: log, to: &run, reader) == .needsStore { unknown.insert(id) }
  }

  /// Where the default log has to start, and which entries can go; nil if that has not changed.
  func nextStart() throws(CommitLogError) -> LogStart? {
    try visit(0) { () throws(CommitLogError) -> LogStart? in try defaultStart() }
  }

  private func defaultStart() throws(CommitLogError) -> LogStart? {
    var start = run.start
    if let target = try engine.retentionTarget(
      run.defaults.limits(of: run.settings), now: run.now, keeping: run.hold,
      reach: reader.reach), target.index <= run.applied
    {
      start = LogStart(
        offset: target.offset, index: target.index, cause: target.cause == .bytes ? .bytes : .age)
    }
    let byRecords = firstKeptRecord()
    if byRecords > max(start.offset, run.start.offset) {
      start = starts.logStart(at: byRecords, applied: run.applied)
    }
    let byTime: UInt64 = held(
      before: try starts.defaultOffset(
        from: run.oldestTrustedTime(run.settings), reach: reader.reach))
    if byTime > max(start.offset, run.start.offset), byTime <= run.end {
      let index: UInt64 = starts.logStart(at: byTime, applied: run.applied).index
      start = LogStart(offset: byTime, index: index, cause: .age)
    }
    if run.logs.wasUsed {
      // The default log's new start counts in the next run, when it is committed.
      let last = try starts.lastUnneeded(run)
      let freesSegment = engine.segmentEnds.contains { $0 > run.start.index && $0 <= last }
      // A leader that lacks records cannot tell which entries the others still need.
      start.index = freesSegment && !run.mayLackRecords ? last : run.start.index
    }
    if start.offset > run.start.offset, start.offset <= run.end {
      start.deletedEnd = try deletedEnd(before: start.offset, of: nil)
      return start
    }
    // This comes before the removal of the entry with the last deleted record.
    if start.offset == run.start.offset {
      start.deletedEnd = try lateDeletedEnd(of: nil, inOrBefore: .max)
    }
    return start.isBeyond(run.start) || start.deletedEnd > 0 ? start : nil
  }

  /// The default log's first offset by its limit on records.
  func firstKeptRecord() -> UInt64 { held(before: run.settings.firstKept(of: run.end)) }

  /// The default log's first offset if the records before `first` have expired.
  private func held(before first: UInt64) -> UInt64 {
    guard let hold = run.hold, hold.offset < first else { return first }
    return engine.firstOffset(keeping: hold, before: first)
  }
}
