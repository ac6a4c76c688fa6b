import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Mutants
import Raft

/// What the leader derives from scans of a queue's two logs. A new leader scans again.
///
/// Invariant: an unfinished job that has been scanned is in exactly one place: in a lease, in `schedule`, in `suspects`, in
/// `dead`, in `awaitingNotes`, or in `duplicates`. A job leaves a lease only by its end or with a new note, and the scan of that
/// note brings it back here.
final class QueueIndex {
  var schedule = JobSchedule()
  var ids = JobIDs()
  /// The offsets of the suspects whose turn has come, in that order. Some may be gone.
  var suspects: ArraySlice<UInt64> = []
  /// The jobs in `schedule` and `suspects` that have a note.
  var retries = SortedMap<UInt64, JobRetry>()
  var dead = SortedMap<UInt64, TakenJob>()
  /// The jobs whose newest note is not scanned yet.
  var awaitingNotes: Set<UInt64> = []
  /// The jobs to remove because of their ids.
  var duplicates: ArraySlice<RecordPlace> = []
  /// The last notes to remove because a job has taken their id, each with the offset of that job.
  var superseded: ArraySlice<(note: RecordPlace, by: UInt64)> = []
  /// All jobs that were written before this cluster time have been judged, so earlier windows can end.
  var judgedTime: UInt64 = 0
  /// What `judgedTime` becomes when `judgedEnd` has reached this offset.
  var nextJudged: (end: UInt64, time: UInt64) = (0, 0)
  private(set) var scanner: QueueScanner

  /// A finished scan for `judge`, and how far the scans before it have come.
  private var unjudged: QueueScan?
  private var judged = QueueMark(jobs: 0, notes: 0)
  /// Where the jobs ended when this index was made, and those among them that earlier leaders have handed out.
  private var inherited: (end: UInt64, jobs: Set<UInt64>)
  /// The notes of the jobs that were leased at that time.
  private var leasedNotes: Set<UInt64>
  /// The latest time at which a delay or a window in this index begins.
  private var latestStart: UInt64 = 0
  private var lastTime: UInt64 = 0
  /// The present, as of the first scan that had to guess such a time.
  private var guess: (time: UInt64, at: Instant)?

  /// Takes the state at the log's end. Scans must wait until that is applied.
  init(_ log: NamedLog, _ state: QueueState, scanRecords: Int) {
    let leased: [TakenJob] = state.workers.flatMap(\.held)
    inherited = (log.offsets.upperBound, Set(leased.map(\.place.offset)))
    leasedNotes = Set(leased.compactMap(\.note?.offset))
    scanner = QueueScanner(log, state, scanRecords: scanRecords)
  }

  /// As in `QueueState`, once the jobs that have left `schedule` are leased.
  var plainFrom: UInt64 { schedule.firstPlainOffset ?? scanner.plainEnd }
  /// The ids of the jobs before this offset have been compared.
  var judgedEnd: UInt64 { judged.jobs }

  /// Whether the ids and the notes before the mark are known.
  func hasJudged(_ mark: QueueMark) -> Bool { judged.covers(mark) }

  /// Whether `schedule` has a due job, if there is one before the mark.
  func hasScanned(_ mark: QueueMark) -> Bool {
    hasJudged(mark)
      && (schedule.plainCount > 0 || scanner.plainEnd >= mark.jobs && !scanner.hasSkippedJobs)
  }

  /// Whether the index rests on a time that has turned out wrong, so that the queue must be scanned again.
  func isOutdated(by clock: JobClock, at now: Instant) -> Bool {
    // With the tolerance of a scan, the same record could outdate the next index, too.
    let margin: UInt64 = 2 * JobClock.tolerance
    if latestStart > clock.latest + margin { return !Mutant.falseStampsStay.isOn }
    return guess.map { clock.earliest > $0.time + now.since($0.at) + margin } ?? false
  }

  /// Has a job read until that succeeds. If the bucket is down, all evicted jobs are set aside meanwhile.
  func probe(_ offset: UInt64) { scanner.probe(offset) }

  /// Moves up to `step` jobs within `schedule`. Returns whether there may be more to move.
  func sortJobs(at time: UInt64, step: Int) -> Bool {
    schedule.sortBacklog(at: time, step: step)
      || schedule.setAside(before: scanner.unreadableEnd, at: time, step: step)
      || schedule.sweep(step: step)
  }

  func remove(_ retry: JobRetry) {
    retries[retry.job.place.offset] = nil
    schedule.withdraw(WaitingJob(retry.job.place, id: retry.job.id, due: retry.due, kind: .retry))
  }

  /// Returns the suspects to `schedule` if the clock has gone back, because they may not be due any more.
  func followClock(_ time: UInt64) {
    guard time < exchange(&lastTime, with: time) else { return }
    for retry in exchange(&suspects, with: []).compactMap({ retries[$0] }) {
      schedule.add(WaitingJob(retry.job.place, id: retry.job.id, due: retry.due, kind: .retry))
    }
  }

  /// Whether `sortJobs` must set the next job aside.
  func hasUnreadableFirst(at time: UInt64) -> Bool {
    schedule.first(at: time, before: scanner.unreadableEnd) != nil
  }

  func beginScans(_ source: QueueScan.Source, at now: Instant) -> [QueueScan] {
    scanner.begin(source, plainCount: schedule.plainCount, at: now)
  }

  /// Returns whether the scan is one of this index.
  func finish(_ scan: QueueScan, at now: Instant) -> Bool {
    judge()
    guard let lanes = scanner.finish(scan, plainCount: schedule.plainCount, at: now) else {
      return false
    }
    for lane in lanes {
      switch lane {
      case .all: unjudged = scan
      case .plain: schedule.addPlain(scan.plain)
      case .local: addAhead(scan)
      case .skipped: for job in scan.plain { addOutOfOrder(job) }
      case .probe: break
      }
      guard scan.notePass != nil else { continue }
      latestStart = max(latestStart, scan.latestStart)
      if guess == nil, scan.hasGuessed { guess = (scan.source.clock.latest, scan.source.began) }
    }
    return true
  }

  /// Adds the notes and jobs of the last scan. `finish` leaves that to the next write, so that the next scan runs meanwhile.
  func judge() {
    guard let scan = unjudged.take(), let notePass = scan.notePass else { return }
    let known: (jobs: Range<UInt64>, notes: Range<UInt64>) = scanner.readAhead
    let window: UInt64 = scan.source.settings.idWindow
    ids.shortenWindows(to: window)
    for found in scan.notes {
      if found.note.isLast {
        addEnd(found, window: window)
      } else if !known.notes.contains(found.place.offset) {
        add(found.note, at: found.place)
      }
    }
    for (job, written) in scan.others
    where job.id != .missing || !known.jobs.contains(job.place.offset) {
      add(job, written: written)
    }
    judged = QueueMark(jobs: scan.jobPass.cursor.nextOffset, notes: notePass.cursor.nextOffset)
    if judgedEnd >= inherited.end, !inherited.jobs.isEmpty { inherited.jobs = [] }
    // A scan that has stopped at the bucket has only just opened the lane.
    if scan.localStart == nil { scanner.judged(through: judged) }
  }

  /// Adds what does not depend on earlier records.
  private func addAhead(_ scan: QueueScan) {
    for found in scan.notes where !found.note.isLast && found.place.offset >= judged.notes {
      add(found.note, at: found.place)
    }
    for (job, written) in scan.others where job.id == .missing && job.place.offset >= judgedEnd {
      add(job, written: written)
    }
  }

  private func addEnd(_ found: QueueScan.FoundNote, window: UInt64) {
    let note: JobNote = found.note
    let end = JobIDs.End(
      JobID(low: note.idLow, high: note.idHigh), note: found.place, time: found.start,
      logEnd: note.logEnd, freesID: note.freesID || Mutant.idsWithoutWindow.isOn)
    ids.add(end, of: note.offset, window: min(window, note.until - min(note.until, found.start)))
  }

  private func add(_ note: JobNote, at place: RecordPlace) {
    guard leasedNotes.remove(place.offset) == nil else { return }
    if note.offset >= judgedEnd, note.offset < inherited.end { inherited.jobs.insert(note.offset) }
    awaitingNotes.remove(note.offset)
    let id = JobID(low: note.idLow, high: note.idHigh)
    let job = TakenJob(
      RecordPlace(offset: note.offset, bytes: note.bytes), id: id, attempts: note.attempts,
      note: place)
    guard note.fate == .waiting else { return dead[note.offset] = job }
    retries[note.offset] = JobRetry(
      job: job, due: note.until, runsAlone: note.runsAlone, isSuspect: note.isSuspect,
      error: note.error)
    schedule.add(WaitingJob(job.place, id: id, due: note.until, kind: .retry))
  }

  private func add(_ job: WaitingJob, written: UInt64) {
    let offset: UInt64 = job.place.offset
    let wasTaken: Bool = inherited.jobs.contains(offset)
    guard job.id != .missing else { return wasTaken ? () : addOutOfOrder(job) }
    guard wasTaken || !ids.drops(job.id, at: offset, written: written) else {
      return duplicates.append(job.place)
    }
    if let note = ids.add(job.id, at: offset) { superseded.append((note, offset)) }
    if !wasTaken { schedule.add(job) }
  }

  /// Adds a job without an id by its due time. It is a plain one only if that was skipped, or a forced recovery has lost its note.
  private func addOutOfOrder(_ job: WaitingJob) {
    var timed: WaitingJob = job
    timed.kind = .delayed
    schedule.add(timed)
  }
}
