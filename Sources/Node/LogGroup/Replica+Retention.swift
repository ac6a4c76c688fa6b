package import ClusterProtocol
package import LogState
package import Raft
package import CommitLog

/// The input of a retention run, which removes one segment at most: the replica's state when the run starts.
package struct RetentionRun: Sendable {
  /// Where the log starts, according to the committed entries.
  package var start: LogStart
  package var applied: UInt64
  package var retention: Retention
  /// What the leader keeps although `retention` would remove it.
  package var hold: RetentionHold?
  /// Whether this server is the leader and can append entries.
  package var mayPropose: Bool
  /// As in `Replica.bytesToRelease`.
  var bytesToRelease: UInt64
  /// The cluster time in nanoseconds since 1970; nil if unknown: then no record expires by its age.
  package var now: UInt64?
  /// The default log's end.
  var end: UInt64
  var settings: LogSettings
  package var logs: LogTable
  /// The first record that a cursor has not passed, by the id of the log.
  var firstNeeded: [UInt64: UInt64]
  /// As in `Replica.Settings`.
  var retainsForCursors: Bool
  var maxBytesForCursors: UInt64
  var basis: RetentionBasis
  var ages: EntryAges
  /// The applied state when the previous run began; nil without named logs.
  var earlier: ReplicatedState?
  /// Whether clients have had time to report their reads to this leader. They cannot during an outage, or on a full disk.
  var mayExpireIdleLogs: Bool
  /// Whether old segments are packed, and the last attempt has not failed other than for lack of space.
  var packs: Bool
  /// As in `PackingSchedule`.
  var mayLackRecords: Bool
  var began: Instant
  /// This machine's clock, which sets the modification times of files.
  var wallClock: UInt64

  /// The first record of a named log that is kept for a cursor; nil if none is.
  func firstNeeded(of log: NamedLog) -> UInt64? {
    log.settings.retainsForCursors(orElse: retainsForCursors) ? firstNeeded[log.id] : nil
  }
}

extension LogSettings {
  func retainsForCursors(orElse configured: Bool) -> Bool {
    retainForCursors == 0 ? configured : retainForCursors > 0
  }
}

/// What protected records when a retention run began.
package struct RetentionBasis: Sendable {
  /// Of the default log.
  let settings: LogSettings
  /// As in `CursorTable`.
  let firstNeeded: [UInt64: UInt64]
}

package enum RetentionResult: Sendable {
  case nothing
  /// The oldest segment was removed. `through` is the index of its last entry.
  case removed(RetentionStep, through: UInt64)
  /// The leader should append entries that make this the default log's start, and that change named logs.
  case moveStarts(LogStart?, [LogTrim], RetentionBasis)
}

/// Schedules retention runs. Only one runs at a time.
struct RetentionSchedule {
  private let interval: UInt64
  /// When the next retention run is due.
  private var next: Instant
  private(set) var isRunning = false
  var ages: EntryAges
  /// The applied state when the last run began, if there are named logs.
  var lastState: ReplicatedState?
  /// Since when this server leads and takes writes; nil if it does not.
  var writableSince: (term: UInt64, time: Instant)?
  /// The failure of the last retention run; nil if it succeeded.
  private var failure: CommitLogError?
  /// Ids of commands that wait for the removal of old segments: `now` for the current run, `next` for the next one.
  private var waiting: (now: [UInt64], next: [UInt64]) = ([], [])

  init(every interval: UInt64, from now: Instant, lastIndex: UInt64) {
    self.interval = interval
    ages = EntryAges(lastAtStart: lastIndex)
    next = interval == 0 ? .never : now + interval
  }

  var due: Instant {
    get { isRunning ? .never : next }
    set { next = newValue }
  }

  mutating func wait(_ id: UInt64) { waiting.next.append(id) }

  mutating func begin() {
    isRunning = true
    next = .never
    waiting.now += waiting.next
    waiting.next = []
  }

  /// Ends a retention run, and returns the ids of the commands to answer now.
  mutating func end(at now: Instant, runsAgain: Bool) -> [UInt64] {
    isRunning = false
    if runsAgain { next = now } else if interval > 0 { next = min(next, now + interval) }
    guard !runsAgain else { return [] }
    defer { waiting.now = [] }
    return waiting.now
  }

  /// Records the failure of a retention run (nil: none). Returns whether the previous run ended differently.
  mutating func isNew(_ failure: CommitLogError?) -> Bool {
    defer { self.failure = failure }
    return failure != self.failure
  }
}

extension Replica {
  /// The input of a retention run that starts now.
  package func retentionRun(at now: Instant) -> RetentionRun {
    let basis = RetentionBasis(settings: applied.settings, firstNeeded: applied.cursors.firstNeeded)
    let needed = basis.firstNeeded
    var start = applied.start
    if core.role != .leader, let later = ahead.state?.start {
      (start.offset, start.index, start.cause) = (
        min(later.offset, committedEnd), later.index, later.cause
      )
    }
    if core.mutant == .dropsWhenFull, room.records == 0 { start.index = committedIndex }
    let hold = needed[0].map { RetentionHold(offset: $0, maxBytes: settings.maxBytesForCursors) }
    return RetentionRun(
      start: start, applied: applied.tail.nextIndex - 1,
      retention: disk.retention(applied.settings),
      hold: retainsForCursors(applied.settings) ? hold : nil,
      mayPropose: core.role == .leader && core.hasCommittedInTerm && !diskQueue.isBlocked,
      bytesToRelease: bytesToRelease(at: now),
      now: time(at: now), end: committedEnd, settings: applied.settings, logs: applied.logs,
      firstNeeded: needed, retainsForCursors: settings.retainsForCursors,
      maxBytesForCursors: settings.maxBytesForCursors, basis: basis, ages: retention.ages,
      earlier: retention.lastState,
      mayExpireIdleLogs: retention.writableSince.map { now.since($0.time) >= 5_000_000_000 }
        ?? false,
      packs: mayPack && packing.failure?.isRetryable != false,
      mayLackRecords: packing.mayLackRecords,
      began: now, wallClock: wallClock)
  }

  /// Whether retention keeps records that a cursor has not passed yet. Any thread.
  package func retainsForCursors(_ log: LogSettings) -> Bool {
    log.retainsForCursors(orElse: settings.retainsForCursors)
  }

  func startRetention() {
    guard now >= retention.due else { return }
    retention.begin()
    if !core.canPropose || !admitsNextWrite {
      retention.writableSince = nil
    } else if retention.writableSince?.term != core.hard.term {
      retention.writableSince = (core.hard.term, now)
    }
    if applied.logs.wasUsed { retention.ages.note(applied: applied.position.index, at: now) }
    effects.append(.applyRetention(retentionRun(at: now)))
    // Cleaning gets time to free what this run deletes, before more holds end.
    if bytesToRelease(at: now) > 0 { clusterSpace.restartExhaustion() }
    if applied.logs.wasUsed { retention.lastState = applied }
  }

  /// Appends what a run has found, except for logs whose records a client has protected while it ran.
  private func propose(_ start: LogStart?, _ trims: [LogTrim], _ basis: RetentionBasis) {
    let needed = latest.cursors.firstNeeded
    // A run that has passed a cursor did so because it may hold no more. That applies to newer positions, too.
    func isNewlyHeld(_ log: UInt64, _ settings: LogSettings, before start: UInt64?) -> Bool {
      guard let start, retainsForCursors(settings) else { return false }
      return needed[log] ?? .max < start && start <= basis.firstNeeded[log] ?? .max
    }
    if let start, start.isBeyond(latest.start), latest.settings == basis.settings,
      !isNewlyHeld(0, latest.settings, before: start.offset)
    {
      proposeStart(start)
    }
    propose(
      trims.filter { !isNewlyHeld($0.change.log, $0.settings, before: $0.change.start?.offset) })
  }

  /// Handles the result of a retention run.
  package func retentionDone(
    _ result: Result<RetentionResult, CommitLogError>, at now: Instant
  ) -> [ReplicaEffect] {
    within(now) {
      var runsAgain = false
      var outcome = CommandOutcome.done
      switch result {
      case .success(.nothing): break
      case .success(.removed(let step, let last)):
        perform(core.handle(.compacted(through: last), at: self.now))
        effects.append(.removed(step))
        // Runs again at once: a run removes only one segment, so that other work is not delayed.
        runsAgain = true
      case .success(.moveStarts(let start, let trims, let basis)):
        guard core.canPropose, !diskQueue.isBlocked else { break }
        propose(start, trims, basis)
      case .failure(.poisoned(let why)):
        fence(.poisoned(why: why))
        outcome = .refused(.disk(.poisoned(why: why)))
      case .failure(let error):
        // Retention goes on when the missing packs are here.
        if case .incomplete = error { break }
        if error.damagedSegment != nil {
          // This effect starts a repair of the damaged entries. Retention continues with a later run.
          effects.append(.damaged(error))
          break
        }
        outcome = .refused(.disk(error))
        // A full disk does not count as a failure of retention.
        guard retention.isNew(error), !error.isRetryable else { break }
        effects.append(.retentionFailed(error))
        // If this error made the log refuse all writes, the next run reports that, so run again at once.
        runsAgain = true
      }
      checkMissingRecords()
      packSoon()
      if case .success = result { _ = retention.isNew(nil) }
      for id in retention.end(at: self.now, runsAgain: runsAgain) {
        effects.append(.resolved(id: id, outcome))
      }
    }
  }
}

/// Retention on disk. The leader appends an entry with the log's new start; each server removes older segments.
extension ReplicaDisk {
  /// The retention limits in force: those set for the log, otherwise those of this server's configuration.
  package func retention(_ settings: LogSettings) -> Retention {
    var retention = engine.options.retention
    if settings.retentionBytes != 0 { retention.bytes = UInt64(max(0, settings.retentionBytes)) }
    if settings.retentionMs != 0 {
      // Earlier versions accepted values that overflow 64 bits when converted to nanoseconds.
      let (age, isTooLong) = UInt64(max(0, settings.retentionMs))
        .multipliedReportingOverflow(by: 1_000_000)
      retention.age = isTooLong ? .max : age
    }
    return retention
  }

  /// Removes the oldest segment if it lies before the log's start, after saving the state as of its last entry. The
  /// leader also checks whether the log's start should move. Can take seconds, so it must not run on the disk thread.
  package func applyRetention(
    _ run: RetentionRun
  ) throws(CommitLogError) -> RetentionResult {
    defer { refillReserve() }
    // Makes the commit index durable. Without it, the server could mistake damaged committed entries for a torn write
    // when it starts again, and cut them. The log's start must not move beyond the durable commit index either.
    try engine.saveCommitMark(run.applied)
    try checkpointClosedSegments(run)
    try engine.rollIfOld(run.retention.age, now: run.now)
    try closeSegmentAfterStart(run)
    if let (step, last) = try removeSegment(run) { return .removed(step, through: last) }
    guard run.mayPropose else { return .nothing }
    if run.bytesToRelease > 0, let released = try releaseHolds(run) { return released }
    let (start, trims) = (try nextStart(run), try trims(run))
    return start == nil && trims.isEmpty ? .nothing : .moveStarts(start, trims, run.basis)
  }

  /// Where the default log has to start, and which entries can go; nil if that has not changed.
  func nextStart(_ run: RetentionRun) throws(CommitLogError) -> LogStart? {
    var start = run.start
    if let target = try target(run), target.index <= run.applied {
      start = LogStart(
        offset: target.offset, index: target.index, cause: target.cause == .bytes ? .bytes : .age)
    }
    let byRecords = firstKeptRecord(run)
    if byRecords > max(start.offset, run.start.offset) {
      start = logStart(at: byRecords, applied: run.applied)
    }
    if run.logs.wasUsed {
      // The default log's new start counts in the next run, when it is committed.
      let last = try lastUnneeded(run)
      let freesSegment = engine.segmentEnds.contains { $0 > run.start.index && $0 <= last }
      // A leader that lacks records cannot tell which entries the others still need.
      start.index = freesSegment && !run.mayLackRecords ? last : run.start.index
    }
    return start.isBeyond(run.start) ? start : nil
  }

  private func target(
    _ run: RetentionRun
  ) throws(CommitLogError) -> (offset: UInt64, index: UInt64, cause: RetentionStep.Cause)? {
    try engine.retentionTarget(
      run.retention, now: run.now, keeping: run.hold, isShared: run.logs.wasUsed)
  }

  /// The default log's first offset by its limit on records.
  func firstKeptRecord(_ run: RetentionRun) -> UInt64 {
    let first = run.settings.firstKept(of: run.end)
    guard let hold = run.hold, hold.offset < first else { return first }
    return engine.firstOffset(keeping: hold, before: first)
  }

  /// The argument of `Command.moveStart` that makes `offset` the log's first offset. Any thread may call this.
  package func logStart(at offset: UInt64, applied: UInt64) -> LogStart {
    let index: UInt64
    do throws(CommitLogError) {
      index = min(try engine.lastIndex(before: offset), applied)
    } catch {
      // The record at `offset` was removed meanwhile, or cannot be read here. With index 0, the log still starts at
      // `offset`, but this command removes no segments.
      index = 0
    }
    return LogStart(offset: offset, index: index, cause: .request)
  }

  private func checkpointClosedSegments(_ run: RetentionRun) throws(CommitLogError) {
    do throws(CommitLogError) {
      try checkpointClosedSegments(applied: run.applied, earlier: run.earlier)
    } catch {
      // The checkpoint did not fit on the disk. Without it, the next start only has to read more entries.
      guard error.isRetryable else { throw error }
    }
  }

  private func removeSegment(
    _ run: RetentionRun
  ) throws(CommitLogError) -> (step: RetentionStep, last: UInt64)? {
    try removeSegment(applied: run.applied) { (mayRemove) throws(CommitLogError) in
      let start = run.start
      return try engine.advanceStart(
        to: start.offset, through: start.index, cause: start.retentionCause, mayRemove)
    }
  }
}

extension LogStart {
  var retentionCause: RetentionStep.Cause {
    switch Cause(rawValue: cause) {
    case .bytes: .bytes
    case .age: .age
    default: .request
    }
  }
}
