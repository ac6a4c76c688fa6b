import ClusterProtocol
import CommitLog
import Jobs
import LogState
import Mutants
import Protobuf
import Raft
import Replication

/// The changes of one queue in one write. Requests share an entry; `flush` is called only between two of them.
struct QueueEdit {
  /// An entry takes no further request once it has about so many bytes.
  private static let maxBytes: Int = 256 << 10
  /// A scan that has passed so many other jobs is worth an entry: a new leader need not read them before the plain ones.
  private static let maxPlainLag: UInt64 = 65_536

  let queue: ServedQueue
  /// Both as they were before this write.
  let log: NamedLog
  let state: QueueState
  /// The cluster's time, or the log's while that is unknown.
  let time: UInt64
  let clock: JobClock
  let now: Instant

  /// As in `QueueGrant`.
  var lacksRoom: Bool = false

  private var change = QueueChange()
  private var storedPlainFrom: UInt64
  /// All workers that this write has changed.
  private var workers: [UInt64: QueueWorker] = [:]
  /// Those among them that are in no entry yet. An id may repeat.
  private var changedWorkers: [UInt64] = []
  /// The jobs that this write has removed, unless a worker has handled them.
  private(set) var removedByCommands: Set<UInt64> = []
  private var removed: (jobs: [RecordPlace], notes: [RecordPlace]) = ([], [])
  private var notes: [Record] = []
  private var outputs: [AppendBatch.AtomicRequest] = []
  /// Keeps the memory of `outputs`.
  private var owners: [GroupOutputs] = []
  private var bytes: Int = 0
  /// The end of the queue's log before this entry, once it is known.
  private var logEnd: UInt64?

  /// - Parameter logTime: of this write.
  init(
    _ queue: ServedQueue, _ log: NamedLog, _ state: QueueState, _ clock: JobClock, logTime: UInt64,
    at now: Instant
  ) {
    (self.queue, self.log, self.state, self.clock, self.now) = (queue, log, state, clock, now)
    time = clock.earliest > 0 ? clock.earliest : logTime
    storedPlainFrom = state.plainFrom
  }

  // MARK: Workers

  func worker(_ id: UInt64) -> QueueWorker? {
    guard let changed = workers[id] else { return state.worker(id) }
    return changed.receipt == 0 ? nil : changed
  }

  /// Number of jobs that the workers hold.
  var running: Int {
    workers.values.reduce(state.running) { $0 + $1.jobCount - (state.worker($1.id)?.jobCount ?? 0) }
  }

  /// - Parameter continues: whether the worker goes on with its jobs.
  mutating func store(_ worker: QueueWorker, continues: Bool = false) {
    workers[worker.id] = worker
    changedWorkers.append(worker.id)
    if worker.jobs.isEmpty, !queue.awaitedQueues.isEmpty { queue.awaitedQueues[worker.id] = nil }
    bytes += 64 + worker.name.utf8.count + 6 * worker.jobs.count
    queue.leases.follow(
      worker, at: now, limitMs: queue.settings.processingLimitMs, continues: continues)
  }

  // MARK: Jobs

  func isGone(_ offset: UInt64) -> Bool {
    log.removed.contains(offset) || !removedByCommands.isEmpty && removedByCommands.contains(offset)
  }

  /// Removes a job. Its id gets a last note.
  mutating func end(
    _ job: TakenJob, as fate: JobNote.Fate, freesID: Bool, _ builder: borrowing EntryBuilder
  ) {
    removed.jobs.append(job.place)
    if fate == .handled { change.handled += 1 } else { removedByCommands.insert(job.place.offset) }
    if let note = job.note { removed.notes.append(note) }
    if job.id != .missing { addLastNote(of: job, fate, freesID: freesID, builder) }
  }

  /// Removes a job, and leaves no note.
  mutating func remove(_ job: TakenJob) {
    removed.jobs.append(job.place)
    removedByCommands.insert(job.place.offset)
    if let note = job.note { removed.notes.append(note) }
  }

  mutating func addLastNote(
    of job: TakenJob, _ fate: JobNote.Fate, freesID: Bool, _ builder: borrowing EntryBuilder
  ) {
    var note = JobNote(of: job, fate, until: clock.latest + queue.settings.idWindow)
    // The builder does not have the outputs of this entry yet.
    if logEnd == nil { logEnd = builder.find(log.name)?.end }
    (note.logEnd, note.freesID) = (logEnd ?? 0, freesID)
    add(note, stamp: clock.latest)
  }

  /// Counts an attempt. Returns whether the job is dead.
  mutating func fail(
    _ job: TakenJob, _ error: String, isFinal: Bool = false, mark: Mark = .none
  ) -> Bool {
    var job: TakenJob = job
    job.attempts = min(job.attempts, .max - 2) + 1
    change.failures += 1
    let isDead: Bool = isFinal || job.attempts >= queue.settings.maxAttempts
    let pause: UInt64 = Backoff.pause(
      after: job.attempts, of: job.place.offset, firstMs: queue.settings.retryDelayMs)
    var note = JobNote(of: job, isDead ? .dead : .waiting, until: time, mark: mark)
    note.error = error
    replaceNote(of: job, with: note, pause: isDead ? 0 : pause)
    return isDead
  }

  /// Has a job come again, without an attempt.
  mutating func putBack(
    _ job: TakenJob, after pause: UInt64 = 0, _ reason: String = "", mark: Mark = .none
  ) {
    var note = JobNote(of: job, .waiting, until: time, mark: mark)
    note.error = reason
    replaceNote(of: job, with: note, pause: pause)
  }

  /// Like `putBack`, for a job that was interrupted. It does not wait behind the backlog again.
  mutating func returnToFront(_ job: TakenJob, mark: Mark = .none) {
    let due: UInt64 = min(time, queue.index.schedule.first(at: time)?.due ?? time)
    replaceNote(of: job, with: JobNote(of: job, .waiting, until: due, mark: mark))
  }

  mutating func drop(_ duplicates: ArraySlice<RecordPlace>) {
    for place in duplicates { remove(TakenJob(place, id: .missing)) }
    change.duplicates += UInt64(duplicates.count)
  }

  mutating func remove(note: RecordPlace) { removed.notes.append(note) }

  mutating func add(_ records: [AppendBatch.AtomicRequest], from owner: GroupOutputs) {
    outputs += records
    owners.append(owner)
    bytes += owner.batch.maxEntryBytes
  }

  mutating func store(_ schedule: QueueSchedule) {
    change.schedules.append(schedule)
    bytes += 64 + schedule.name.utf8.count + schedule.bytes
  }

  /// - Parameter pause: unless it is 0, it replaces the note's due time.
  private mutating func replaceNote(of job: TakenJob, with note: JobNote, pause: UInt64 = 0) {
    if let old = job.note { removed.notes.append(old) }
    queue.index.awaitingNotes.insert(job.place.offset)
    guard pause > 0 else { return add(note, stamp: time) }
    var delayed: JobNote = note
    delayed.until = clock.latest + pause
    add(delayed, stamp: clock.latest)
  }

  private mutating func add(_ note: JobNote, stamp: UInt64) {
    var record = Record(value: note.serialized())
    record.timestamp = stamp
    notes.append(record)
    bytes += 32 + record.value.count
  }

  // MARK: The entry

  var isLarge: Bool { bytes > Self.maxBytes }

  /// Counts records that are added later.
  mutating func count(bytes more: Int) { bytes += more }

  mutating func flushIfLarge(to builder: inout EntryBuilder) {
    if isLarge { flush(to: &builder) }
  }

  /// Appends the entry, unless nothing has changed.
  mutating func flush(to builder: inout EntryBuilder) {
    let plainFrom: UInt64 = queue.index.plainFrom
    guard
      bytes > 0 || !removed.jobs.isEmpty || !removed.notes.isEmpty
        || plainFrom >= storedPlainFrom + Self.maxPlainLag
    else { return }
    (change.queue, change.plainFrom, storedPlainFrom) = (log.id, plainFrom, plainFrom)
    (change.removedJobs, change.removedNotes) = (
      Self.encoded(removed.jobs), Self.encoded(removed.notes)
    )
    change.workers = Set(changedWorkers).sorted().compactMap { workers[$0] }
    let noted: GroupOutputs? = notes.isEmpty ? nil : GroupOutputs()
    noted?.add(notes, log: nil)
    withExtendedLifetime((owners, noted)) {
      builder.append(change, outputs: outputs, notes: noted?.requests.first?.records)
    }
    (change, changedWorkers, removed, bytes) = (QueueChange(), [], ([], []), 0)
    (notes, outputs, owners, logEnd) = ([], [], [], nil)
  }

  private static func encoded(_ records: [RecordPlace]) -> [UInt8] {
    guard !records.isEmpty else { return [] }
    let runs: [DeletionVector.Run] = records.sorted { $0.offset < $1.offset }.map {
      DeletionVector.Run($0.offset..<$0.offset + 1, bytes: UInt64($0.bytes))
    }
    return DeletionVector(runs).encoded
  }
}

extension JobNote {
  fileprivate init(of job: TakenJob, _ fate: Fate, until: UInt64, mark: QueueEdit.Mark = .none) {
    self.init()
    runsAlone = mark != .none
    isSuspect = mark == .suspect
    (offset, bytes, attempts) = (job.place.offset, job.place.bytes, job.attempts)
    (idLow, idHigh, self.fate, self.until) = (job.id.low, job.id.high, fate, until)
  }
}

extension QueueWorker {
  /// Whether its lease is from before a restore or a recovery, which use offsets again.
  func isVoid(in history: UInt64) -> Bool { receipt < history && !Mutant.historyKeepsLeases.isOn }
}
