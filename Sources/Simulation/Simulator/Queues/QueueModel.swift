import ClusterProtocol
import CommitLog
import Jobs
import Protobuf

/// One queue as its committed entries make it. Each change needs a cause in the `JobBook`, or in the time that has passed.
struct QueueModel {
  struct Job {
    let sent: JobBook.Sent
    let stored: EntryArchive.Stored
    /// By the cluster's time; 0 for at once.
    var due: UInt64
    /// When its delay or pause began; 0 if it has none.
    var stamp: UInt64 = 0
    /// Whether a leader may have taken `stamp` for false, and counts from another time.
    var isDoubted: Bool = false
    var attempts: UInt32 = 0
    var isDead: Bool = false
    var runsAlone: Bool = false
    var note: UInt64?
    /// A key of `leases`.
    var holder: UInt64?
    /// The last entry that has changed it.
    var changed: UInt64
  }

  struct Lease {
    let receipt: JobBook.Receipt
    var offsets: [UInt64]
    /// How many jobs it had at first.
    let size: Int
    /// Simulated time.
    let began: UInt64
    /// Whether it is from before a restore.
    var isVoid: Bool = false
  }

  /// What an entry has for this queue.
  struct Entry {
    let index: UInt64
    let term: UInt64
    let stamp: EntryArchive.Stamp
    /// The simulated time of the term's first entry.
    let termBegan: UInt64
    let change: QueueChange
    let notes: [Record]
    /// The labels of its records in all logs.
    let labels: Set<UInt64>
  }

  /// A leader may take a stamp for false that is so many nanoseconds after the cluster's time.
  private static let maxLead: UInt64 = 9 * Plan.second

  let id: UInt64
  let name: String
  private(set) var settings: QueueSettings
  /// The unfinished ones, by offset.
  var jobs: [UInt64: Job] = [:]
  /// Of all jobs, by offset.
  private(set) var labels: [UInt64] = []
  var notes: [UInt64: JobNote] = [:]
  /// Of the last notes, by their offsets.
  var windows: [UInt64: IDWindow] = [:]
  /// The latest time at which a job was written. It may have ended a window, even if the clock has gone back since.
  private(set) var lastWritten: UInt64 = 0
  var notesEnd: UInt64 = 0
  /// By the worker's id.
  var leases: [UInt64: Lease] = [:]
  var ids = IDModel()
  var schedules: [String: ScheduleModel] = [:]
  /// The jobs that each receipt has come with, and those for which a result was stored with it.
  var granted: [JobBook.Receipt: [TakenJob]] = [:]
  var accepted: [JobBook.Receipt: Set<UInt64>] = [:]
  /// The jobs of open transactions.
  var open: Set<UInt64> = []
  /// The last entries that have changed the queue, and its settings or transactions.
  var changed: UInt64 = 0
  var released: UInt64 = 0
  var counts: (handled: UInt64, failures: UInt64, duplicates: UInt64) = (0, 0, 0)

  init(id: UInt64, name: String, settings: QueueSettings) {
    (self.id, self.name, self.settings) = (id, name, settings)
  }

  var stableEnd: UInt64 { open.min() ?? UInt64(labels.count) }
  var windowLength: UInt64 { UInt64(settings.effective.idWindowMs) * 1_000_000 }

  mutating func follow(_ new: QueueSettings, in index: UInt64) {
    let before: UInt64 = windowLength
    settings = new
    (changed, released) = (index, index)
    guard case let length = windowLength, length != before else { return }
    changeWindows { $0.follow(length: length) }
  }

  /// Marks the stamps that are far ahead of the cluster's time.
  mutating func doubtStamps(at time: UInt64) {
    let limit: UInt64 = time + Self.maxLead
    for (offset, job) in jobs where job.stamp > limit { jobs[offset]?.isDoubted = true }
    guard windows.values.contains(where: { $0.began > limit && !$0.isDoubted }) else { return }
    changeWindows { if $0.began > limit { $0.isDoubted = true } }
  }

  private mutating func changeWindows(_ body: (inout IDWindow) -> Void) {
    windows = windows.mapValues { window in
      var window: IDWindow = window
      body(&window)
      return window
    }
    ids.changeWindows(body)
    ids.forgetVerdicts()
  }

  mutating func add(
    _ stored: EntryArchive.Stored, _ sent: JobBook.Sent, in index: UInt64,
    written: ClosedRange<UInt64>,
    isOpen: Bool, _ book: JobBook
  ) {
    let offset: UInt64 = stored.record.offset
    let due: UInt64 = sent.at ?? written.upperBound + (sent.delayMs ?? 0) * 1_000_000
    jobs[offset] = Job(
      sent: sent, stored: stored, due: due > written.upperBound ? due - book.tolerance.early : 0,
      stamp: sent.delayMs == nil ? 0 : written.upperBound,
      changed: index)
    labels.append(sent.label)
    if sent.id != nil { lastWritten = max(lastWritten, written.upperBound) }
    ids.add(sent, at: offset, in: index, written: written, isOpen: isOpen)
    if isOpen { open.insert(offset) }
    changed = index
  }

  mutating func endTransaction(_ offsets: Range<UInt64>, commits: Bool, in index: UInt64) {
    open.subtract(offsets)
    (changed, released) = (index, index)
    for offset in offsets where !commits {
      ids.decide(offset, jobs.removeValue(forKey: offset)?.sent.id, .dropped)
    }
  }

  /// A restore ends all leases.
  mutating func beginHistory() {
    for worker in leases.keys { leases[worker]?.isVoid = true }
  }

  /// The jobs that a worker could get at this time of the cluster, and could have got since the entry `index`.
  func ready(at time: UInt64, since index: UInt64) -> [UInt64] {
    guard !settings.isPaused, released <= index else { return [] }
    let end: UInt64 = stableEnd
    return jobs.filter { offset, job in
      offset < end && job.holder == nil && !job.isDead && job.due <= time && !job.isDoubted
        && job.changed <= index
        && ids.verdict(offset, job.sent.id) == .kept
    }.keys.sorted()
  }
}
