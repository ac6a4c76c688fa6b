import ClusterProtocol
import CommitLog
import LogState
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// The producer of the profile `drain`. It adds a backlog before any worker starts. Then it writes to another log whenever the
/// disks take records, so that they stay full.
struct Backlog {
  /// Simulated times.
  private static let lastJob: UInt64 = 3 * Plan.second
  static let firstWorker: UInt64 = 4 * Plan.second
  private static let compressedJobs: Int = 600
  static let idWindowMs: Int64 = 3_000
  /// The notes of the jobs with this result can need more than the disks keep for commands.
  static let postponement: JobVerdict.Kind = .retryAfter(
    milliseconds: UInt32(idWindowMs), String(repeating: "not now ", count: 100))
  /// How long full disks may hold up the commits of cursors, in nanoseconds. It is shorter than the id window.
  private static let patience: UInt64 = 2 * Plan.second

  private let book: JobBook
  /// Otherwise the jobs themselves fill the disks.
  private let isCompressed: Bool
  private let hasIDs: Bool
  private var shortSince: UInt64?

  init(_ book: JobBook, _ draws: Draws) {
    self.book = book
    isCompressed = draws.choice("compressed jobs", among: [true, false])
    hasIDs = draws.choice("ids of jobs", among: [true, true, false])
  }

  func step(_ checker: QueueChecker, _ leader: Replica<SimulatedDisk>, at now: UInt64)
    -> [QueueCall]
  {
    guard leader.latest.logs[StateKind.log] != nil else {
      let creation = LogRequest(StateKind.log, .create(LogSettings(), ifNotExists: true))
      return [QueueCall(.changeLog(creation))]
    }
    guard leader.answer(to: SpaceRequest(.add, bytes: 1)) != .no, !checker.queues.isEmpty else {
      return []
    }
    let call = QueueCall()
    let batch = AppendBatch()
    if now < Self.lastJob, !isCompressed || checker.places.count < Self.compressedJobs {
      let jobs: [JobBook.Sent] = (0..<10).map { _ in newJob() }
      call.firstLabels = [jobs[0].label]
      call.labels = jobs.map(\.label)
      batch.add(jobs.map(\.record), log: jobs[0].log, for: call)
    } else {
      let value: [UInt8] = (0..<3_000).map { UInt8(truncatingIfNeeded: $0) }
      batch.add([Record(value: value)], log: StateKind.log, for: call)
    }
    call.request = .append(batch)
    return [call]
  }

  /// Checks that the queue leaves room for the commands of other clients.
  mutating func checkMargin(_ leader: Replica<SimulatedDisk>, at now: UInt64) throws {
    shortSince = leader.answer(to: SpaceRequest(.advance)) == .now ? nil : shortSince ?? now
    if let shortSince, now > shortSince + Self.patience {
      throw Breach("queues: no commands: cursors wait for \((now - shortSince) / 1_000_000) ms")
    }
  }

  private func newJob() -> JobBook.Sent {
    var job: JobBook.Sent = book.newRecord(for: JobBook.queues[0])
    job.isCompressible = isCompressed
    if hasIDs { job.id = "\(job.label)" }
    book.sent[Int(job.label)] = job
    return job
  }
}
