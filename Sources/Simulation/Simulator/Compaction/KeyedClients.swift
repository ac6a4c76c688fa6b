import ClusterProtocol
import CommitLog
import GroupCoordinator
import Replication
import LogState
import Raft

/// The writers and the operator of four compacted logs.
struct KeyedClients {
  enum Log: String, CaseIterable {
    case plain = "keyed.plain"
    /// Retention limits its records. In runs with transactions it is not compacted, so only aborts leave gaps.
    case limited = "keyed.limited"
    /// Retention limits its bytes. The operator truncates and deletes it, and turns compaction off and on.
    case changing = "keyed.changing"
    /// A consumer group of the same name holds it.
    case held = "keyed.held"
  }

  static let logs: [String] = Log.allCases.map(\.rawValue)
  /// Time between two calls of `step`, in nanoseconds.
  static let interval: UInt64 = 20_000_000

  var random: SeededRandom
  var model: KeyedModel
  var consumer: KeyedConsumer = KeyedConsumer()
  /// Each batch has an epoch of its own, by which the model recognizes it.
  private var epoch: UInt32 = 0
  private let hasTransactions: Bool
  /// Otherwise the group holds only tombstones.
  private let retainsForGroup: Bool

  init(_ draws: Draws) {
    hasTransactions = draws.has(.transactions)
    retainsForGroup = !draws.has(.tombstoneHolds)
    random = SeededRandom(seed: draws.seed ^ 0x6B_6579_6564)
    model = KeyedModel(seed: random.next())
  }

  static func owns(_ log: String) -> Bool { log.hasPrefix("keyed.") }

  /// Returns the requests for a leader whose log ends with `state`. Without faults, only the group goes on.
  mutating func step(_ state: ReplicatedState, applied: ReplicatedState, hasFaults: Bool)
    -> [TopicClients.Request]
  {
    var requests: [TopicClients.Request] = []
    let isUpgraded: Bool = applied.featureLevel >= FeatureLevel.floor
    if isUpgraded, random.oneIn(15) {
      let work: GroupRequest.Action = TopicClients.work(on: Log.held.rawValue, applied)
      requests.append(.command(.group(GroupRequest(Log.held.rawValue, subject: "", work))))
    }
    guard hasFaults else { return requests }
    var written: [NamedLog] = []
    for kind in Log.allCases {
      let log: NamedLog? = state.logs[kind.rawValue]
      if let action = change(of: log, kind, isUpgraded: isUpgraded) {
        requests.append(.command(.changeLog(LogRequest(kind.rawValue, action))))
      }
      if let log, random.oneIn(3) { written.append(log) }
    }
    if !written.isEmpty { requests.append(.append(append(to: written, mayKeep: isUpgraded))) }
    return requests
  }

  private mutating func append(to logs: [NamedLog], mayKeep: Bool) -> AppendBatch {
    let batch: AppendBatch = AppendBatch()
    batch.isSequenced = mayKeep && random.oneIn(3)
    for log in logs {
      let caller: SimulatedCall = SimulatedCall(to: 0, incarnation: 0, SimulatedCall.Inbox())
      let most: UInt64 = random.oneIn(8) ? 12 : 3
      let (end, count): (UInt64, UInt64) = (log.offsets.upperBound, 1 + random.below(most))
      guard batch.isSequenced else {
        let records: [Record] = (end..<end + count).map { model.record($0, of: log.name, batch: 0) }
        batch.add(
          records, log: log.name, condition: .init(producer: nil, expectedOffset: end), for: caller)
        continue
      }
      epoch += 1
      let records: [Record] = (0..<count).map { model.record($0, of: log.name, batch: epoch) }
      batch.begin()
      batch.keep(
        bytes: LineBatch.add(records, to: batch), log: log.name, wantsInlineFailure: true,
        condition: .init(producer: ProducerStamp(id: 1 << 62, epoch: epoch, sequence: 0)),
        for: caller)
    }
    return batch
  }

  private mutating func change(of log: NamedLog?, _ kind: Log, isUpgraded: Bool) -> LogRequest
    .Action?
  {
    var settings: LogSettings = LogSettings(
      retentionBytes: kind == .changing ? 6_000 : -1, retentionMs: -1)
    if kind == .limited { settings.retentionRecords = hasTransactions ? 15 : 40 }
    if kind == .held {
      (settings.retainForCursors, settings.partitions) = (retainsForGroup ? 1 : -1, 1)
    }
    let compacts: Bool = isUpgraded && !(hasTransactions && kind == .limited)
    if compacts {
      settings.compact = 1
      settings.compactAfterMs = random.oneIn(2) ? -1 : 700
      settings.tombstoneRetentionMs = random.oneIn(2) ? -1 : 900
    }
    guard let log else { return random.oneIn(4) ? .create(settings, ifNotExists: true) : nil }
    if compacts, !log.settings.compacts, random.oneIn(20) { return .update(settings) }
    guard kind == .changing, random.oneIn(40) else { return nil }
    if random.oneIn(8) { return .delete }
    settings.compact = -1
    if random.oneIn(6) { return .update(settings) }
    let kept: UInt64 = random.oneIn(4) ? 0 : random.below(UInt64(log.offsets.count) + 1)
    return .truncate(before: log.offsets.upperBound - kept)
  }
}
