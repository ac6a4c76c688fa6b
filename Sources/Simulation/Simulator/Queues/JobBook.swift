import ClusterProtocol
import CommitLog
import JSON
import QueueCoordinator
import Raft

/// All that the clients of the queues have sent. It outlives restores, as they do.
final class JobBook {
  /// A job, or a record for the log of results. Its value begins with its number, the label.
  struct Sent {
    let label: UInt64
    let log: String
    var id: String?
    var delayMs: UInt64?
    var at: UInt64?
    var isOutput: Bool = false
    var isRefused: Bool = false
    var isCompressible: Bool = false

    var record: Record {
      let texts: [(String, String?)] = [
        ("distlog-id", id), ("distlog-delay", delayMs.map { "\($0)ms" }),
        ("distlog-at", at.map(CalendarTime.format)),
      ]
      return Record(
        value: withUnsafeBytes(of: label) { Array($0) }
          + (0..<label % 4 * 200).map { isCompressible ? 0 : UInt8(truncatingIfNeeded: $0) },
        headers: texts.compactMap { name, text in
          text.map { Record.Header(name: name, value: Array($0.utf8)) }
        }, timestamp: label % 5 == 0 ? 1 : 0)
    }
  }

  struct Receipt: Hashable {
    let instance: UInt64
    let number: UInt64
  }

  struct Result {
    let offset: UInt64
    /// Of the job that the worker has run.
    let label: UInt64
    var kind: JobVerdict.Kind
    var outputs: [UInt64] = []

    var isHandled: Bool { if case .handled = kind { true } else { false } }
  }

  static let queues: [String] = ["jobs.a", "jobs.b"]
  static let results: String = "jobs.results"
  /// Nobody creates this log.
  static let missing: String = "jobs.missing"
  static let ids: Int = 12
  static let leaseMs: UInt32 = 500
  static let processingLimitMs: UInt32 = 1_200

  static func owns(_ log: String) -> Bool { log.hasPrefix("jobs.") }
  static func label(of record: Record) -> UInt64 {
    record.value.count < 8
      ? .max : record.value.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
  }

  let profile: Profile
  /// In the profile `drain`, one job in so many is put off once.
  let postponedEvery: UInt64
  var sent: [Sent] = []
  /// Has each receipt that a worker has used for another purpose than `extend`.
  var results: [Receipt: [Result]] = [:]
  /// The instances that have asked to leave.
  var left: Set<UInt64> = []
  /// When the leader of a term has got the last renewal that it has confirmed.
  var renewals: [Receipt: (time: UInt64, term: UInt64)] = [:]
  /// How often full disks with room for commands have refused a request without outputs, and when last.
  var refusals: [Receipt: (count: Int, time: UInt64)] = [:]
  /// When a leader last got outputs for another queue, by the id of the worker's queue.
  private(set) var lastFeeds: [UInt64: UInt64] = [:]
  /// The labels of the jobs that the operator has named.
  var cancelled: Set<UInt64> = []
  var redriven: Set<UInt64> = []
  var discarded: Set<UInt64> = []
  var freed: Set<UInt64> = []
  var retried: Set<UInt64> = []
  /// With the states that the purges were for.
  var purged: [UInt64: Set<JobChangeStep.Selection>] = [:]
  /// How many answers to the operator were compared with the model.
  var comparisons: Int = 0

  init(_ draws: Draws) {
    profile = draws.profile
    postponedEvery = draws.choice("postponed jobs", among: [1, 2, 5, 5, 5])
  }

  /// Whether the model goes by the true time, and not by the times that the servers know and store.
  var usesTrueTime: Bool { profile == .skew }
  /// By how many nanoseconds a delay or window may end early, because clocks are compared over the network, and late.
  var tolerance: (early: UInt64, late: UInt64) {
    usesTrueTime ? (50_000_000, 60 * Plan.second) : (0, 0)
  }

  func noteFeeds(of request: WorkerRequest, in queue: QueueModel, at now: UInt64) {
    let results: [Result] =
      self.results[Receipt(instance: request.instance, number: request.receipt)] ?? []
    let logs: [String] = results.flatMap(\.outputs).map { sent[Int($0)].log }
    guard logs.contains(where: { $0 != queue.name && Self.queues.contains($0) }) else { return }
    lastFeeds[queue.id] = now
  }

  func newRecord(for log: String) -> Sent {
    sent.append(Sent(label: UInt64(sent.count), log: log))
    return sent[sent.count - 1]
  }

  /// Of six jobs, two have one of few ids, one has a delay, and one a time, which may be over. A few are due in a year.
  func newJob(for queue: String, at time: UInt64, _ random: inout SeededRandom) -> Sent {
    var job: Sent = newRecord(for: queue)
    if random.oneIn(3) { job.id = "id\(random.below(Self.ids))" }
    switch random.below(120) {
    case 0: job.delayMs = 365 * 86_400_000
    case ..<20: job.delayMs = random.below(1_500 as UInt64)
    case ..<40: job.at = time - Plan.second / 2 + random.below(2 * Plan.second)
    default: break
    }
    sent[sent.count - 1] = job
    return job
  }
}
