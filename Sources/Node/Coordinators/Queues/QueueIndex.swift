import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Mutants

/// What the leader derives from scans of a queue's two logs. A new leader scans again.
///
/// Invariant: an unfinished job that has been scanned is in exactly one place: in a lease, in `schedule`, in `dead`, in
/// `awaitingNotes`, or in `duplicates`. A job leaves a lease only by its end or with a new note, and the scan of that note
/// brings it back here.
final class QueueIndex {
  /// The ends of both logs at some time.
  struct Mark {
    let jobs: UInt64
    let notes: UInt64
  }

  struct Retry {
    let job: TakenJob
    let due: UInt64
    let runsAlone: Bool
  }

  var schedule = JobSchedule()
  var ids = JobIDs()
  /// The jobs in `schedule` that have a note.
  var retries = SortedMap<UInt64, Retry>()
  var dead = SortedMap<UInt64, TakenJob>()
  /// The jobs whose newest note is not scanned yet.
  var awaitingNotes: Set<UInt64> = []
  /// The jobs to remove because of their ids.
  var duplicates: ArraySlice<RecordPlace> = []

  private var noteCursor = LogCursor(nextOffset: 0)
  /// For the jobs with an id or a delay.
  private var jobCursor = LogCursor(nextOffset: 0)
  /// Plain jobs have a cursor of their own: they need not wait for a scan of all others, and a backlog of them takes no memory.
  private var plainCursor: LogCursor
  /// `plainFrom` when this index was made.
  private let plainStart: UInt64
  private var scans: (all: QueueScan?, plain: QueueScan?) = (nil, nil)
  /// A finished scan for `judge`, and how far the scans before it have come.
  private var unjudged: QueueScan?
  private var judged = Mark(jobs: 0, notes: 0)
  /// Where the jobs ended when this index was made, and those among them that earlier leaders have handed out.
  private var inherited: (end: UInt64, jobs: Set<UInt64>)
  /// The notes of the jobs that were leased at that time.
  private var leasedNotes: Set<UInt64>
  /// As in `QueueLimits`.
  private let scanRecords: Int

  /// Takes the state at the log's end.
  init(_ log: NamedLog, _ state: QueueState, scanRecords: Int) {
    self.scanRecords = scanRecords
    let leased: [TakenJob] = state.workers.flatMap(\.held)
    inherited = (log.offsets.upperBound, Set(leased.map(\.place.offset)))
    leasedNotes = Set(leased.compactMap(\.note?.offset))
    plainStart = state.plainFrom
    plainCursor = LogCursor(
      nextOffset: Mutant.newLeaderSkipsJobs.isOn ? log.stableEnd : state.plainFrom)
  }

  /// As in `QueueState`, once the jobs that have left `schedule` are leased.
  var plainFrom: UInt64 { schedule.firstPlainOffset ?? plainCursor.nextOffset }
  /// With fewer plain jobs in `schedule`, more are read. By default, they fill two of the largest batches.
  private var plainAhead: Int { max(1, scanRecords / 8) }
  /// The ids of the jobs before this offset have been compared.
  var judgedEnd: UInt64 { judged.jobs }

  /// Whether `schedule` has a due job, if there is one before the mark.
  func hasScanned(_ mark: Mark) -> Bool {
    judged.notes >= mark.notes && judgedEnd >= mark.jobs
      && (plainCursor.nextOffset >= mark.jobs || schedule.plainCount > 0)
  }

  /// Begins the scans that are needed. They are not begun again before `finish`.
  /// - Parameters:
  ///   - jobs: as of an applied entry of this leader's term.
  ///   - notes: as of the same entry.
  func beginScans(_ jobs: NamedLog, _ notes: NamedLog, _ settings: QueueSettings) -> [QueueScan] {
    var new: [QueueScan] = []
    let wantsPlain: Bool =
      scans.plain == nil && schedule.plainCount < plainAhead
      && plainCursor.nextOffset < jobs.stableEnd
    let isShared: Bool =
      wantsPlain && scans.all == nil && plainCursor.nextOffset == jobCursor.nextOffset
      && notes.stableEnd - noteCursor.nextOffset <= UInt64(plainAhead)
    if wantsPlain, !isShared {
      new.append(
        QueueScan(
          settings, jobs: .init(jobs, from: plainCursor), notes: nil, takesPlain: true,
          plainStart: plainStart,
          maxRecords: scanRecords / 4))
      scans.plain = new.last
    }
    if scans.all == nil,
      jobCursor.nextOffset < jobs.stableEnd || noteCursor.nextOffset < notes.stableEnd
    {
      new.append(
        QueueScan(
          settings, jobs: .init(jobs, from: jobCursor), notes: .init(notes, from: noteCursor),
          takesPlain: isShared, plainStart: plainStart, maxRecords: scanRecords))
      scans.all = new.last
      if isShared { scans.plain = new.last }
    }
    return new
  }

  /// Returns whether the scan is one of this index. What it has found is dropped unless it `isUsable`.
  func finish(_ scan: QueueScan, isUsable: Bool) -> Bool {
    guard scan === scans.all || scan === scans.plain else { return false }
    if scan === scans.plain {
      scans.plain = nil
      if isUsable {
        plainCursor = scan.jobPass.cursor
        schedule.addPlain(scan.plain)
      }
    }
    guard let pass = scan.notePass else { return true }
    scans.all = nil
    guard isUsable else { return true }
    judge()
    (unjudged, noteCursor, jobCursor) = (scan, pass.cursor, scan.jobPass.cursor)
    return true
  }

  /// Adds the notes and jobs of the last scan. `finish` leaves that to the next write, so that the next scan runs meanwhile.
  func judge() {
    guard let scan = unjudged.take() else { return }
    for (note, place) in scan.notes { add(note, at: place) }
    for (job, written) in scan.others { add(job, written: written) }
    judged = Mark(jobs: jobCursor.nextOffset, notes: noteCursor.nextOffset)
    if judgedEnd >= inherited.end, !inherited.jobs.isEmpty { inherited.jobs = [] }
  }

  private func add(_ note: JobNote, at place: RecordPlace) {
    let id = JobID(low: note.idLow, high: note.idHigh)
    guard !note.isLast else {
      let end = JobIDs.End(
        id, note: place, until: note.until, logEnd: note.logEnd,
        freesID: note.freesID || Mutant.idsWithoutWindow.isOn)
      return ids.add(end, of: note.offset)
    }
    guard leasedNotes.remove(place.offset) == nil else { return }
    if note.offset >= judgedEnd, note.offset < inherited.end { inherited.jobs.insert(note.offset) }
    awaitingNotes.remove(note.offset)
    let job = TakenJob(
      RecordPlace(offset: note.offset, bytes: note.bytes), id: id, attempts: note.attempts,
      note: place)
    guard note.fate == .waiting else { return dead[note.offset] = job }
    retries[note.offset] = Retry(job: job, due: note.until, runsAlone: note.runsAlone)
    schedule.add(WaitingJob(job.place, id: id, due: note.until, isImmediate: false))
  }

  private func add(_ job: WaitingJob, written: UInt64) {
    let offset: UInt64 = job.place.offset
    let wasTaken: Bool = inherited.jobs.contains(offset)
    if job.id != .missing {
      guard wasTaken || !ids.drops(job.id, at: offset, written: written) else {
        return duplicates.append(job.place)
      }
      ids.add(job.id, at: offset)
    }
    guard !wasTaken else { return }
    var job: WaitingJob = job
    // A plain job gets here only if a forced recovery has lost its note. It is out of the order of the others.
    if job.id == .missing { job.isImmediate = false }
    schedule.add(job)
  }
}
