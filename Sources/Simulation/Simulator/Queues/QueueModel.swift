import ClusterProtocol
import CommitLog
import Coordinators
import Jobs
import Protobuf

/// One queue as its committed entries make it. Each change needs a cause in the `JobBook`, or in the time that has passed.
struct QueueModel {
  struct Job {
    let sent: JobBook.Sent
    let stored: EntryArchive.Stored
    /// By the cluster's time; 0 for at once.
    var due: UInt64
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

  let id: UInt64
  let name: String
  var settings: QueueSettings
  /// The unfinished ones, by offset.
  var jobs: [UInt64: Job] = [:]
  /// Of all jobs, by offset.
  private(set) var labels: [UInt64] = []
  var notes: [UInt64: JobNote] = [:]
  var notesEnd: UInt64 = 0
  /// By the worker's id.
  var leases: [UInt64: Lease] = [:]
  var ids = IDModel()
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

  mutating func add(
    _ stored: EntryArchive.Stored, _ sent: JobBook.Sent, in index: UInt64, isOpen: Bool
  ) {
    let (offset, written): (UInt64, UInt64) = (stored.record.offset, stored.record.timestamp)
    let due: UInt64 = sent.at ?? written + (sent.delayMs ?? 0) * 1_000_000
    jobs[offset] = Job(sent: sent, stored: stored, due: due > written ? due : 0, changed: index)
    labels.append(sent.label)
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
      offset < end && job.holder == nil && !job.isDead && job.due <= time && job.changed <= index
        && ids.verdict(offset, job.sent.id) == .kept
    }.keys.sorted()
  }
}
