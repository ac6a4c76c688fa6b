import ClusterProtocol
import CommitLog
import Indexing
import LogOperations
import LogState
import Maintenance
import ReplicaAccess
import Terms

/// Keeps an older value from coming back in a compacted log.
///
/// If a key's latest record goes without a tombstone, its earlier ones have to go too, or one of them would be current again. After
/// a topic has grown, they can be in other partitions. A tombstone would not do: it could replace a value that arrives meanwhile,
/// and which the erasure does not concern.
struct EarlierValues {
  private let call: MethodCall
  /// The keys whose latest record goes, with that record.
  private var latest: [[UInt8]: (offset: UInt64, logTime: UInt64)]

  /// Returns the earlier values in each log, and last the finding itself. In this order, none of them is current for a moment.
  static func around(_ finding: ErasureFinding, _ state: CommittedLogs, _ call: MethodCall)
    async throws(OperationError) -> [ErasureFinding]
  {
    guard let log = finding.target.log, let first = finding.lastOfKeys.values.map(\.offset).min()
    else { return [finding] }
    var values = EarlierValues(call: call, latest: finding.lastOfKeys)
    var replaced: Set<[UInt8]> = []
    try await values.search(min(first, log.stableEnd)..<log.stableEnd, of: finding.target) {
      hit, key in
      if hit.offset > finding.lastOfKeys[key]?.offset ?? .max { replaced.insert(key) }
    }
    for key in replaced { values.latest[key] = nil }
    guard let last = values.latest.values.map(\.offset).max() else { return [finding] }
    let erased: DeletionVector = finding.records
    var all: [ErasureFinding] = []
    // A reader may also have a value that the log has lost since.
    var hasEarlier: Bool = log.offsets.lowerBound > 0 || log.removed.overlaps(0..<last)
    let partitions: [NamedLog] = state.named.partitions(of: log)
    // Unless the topic has grown, a key is in several partitions because each of them is to have its own value.
    let hasGrown: Bool = partitions.contains { $0.created != log.created }
    for partition in hasGrown ? partitions : [log] {
      guard
        let target = ErasureScope.Target(partition.id, in: state, isNamed: false, for: call.caller)
      else { continue }
      let isOwn: Bool = partition.id == log.id
      var earlier = ErasureFinding(in: target)
      try await values.search(0..<(isOwn ? last : partition.offsets.upperBound), of: target) {
        [latest = values.latest] hit, key in
        guard let own = latest[key], isOwn ? hit.offset < own.offset : hit.logTime < own.logTime
        else { return }
        hasEarlier = true
        if !isOwn || !erased.contains(hit.offset) { earlier.add(hit) }
      }
      if !earlier.isEmpty { all.append(earlier) }
    }
    var own: ErasureFinding = finding
    guard hasEarlier else { return [own] }
    own.missed = try await values.change(at: last, of: log)
    own.endedKeys = values.latest.mapValues(\.offset)
    return all + [own]
  }

  private func search(
    _ range: Range<UInt64>, of target: ErasureScope.Target,
    _ take: (ErasureSearch.Hit, _ key: [UInt8]) -> Void
  ) async throws(OperationError) {
    guard !range.isEmpty else { return }
    let keys = TermSet(latest.keys.map { RecordTerm(.key, $0) })
    try await ErasureSearch(keys, in: range, of: target.applied).run(in: target.id, call) {
      if let key = $0.withContent(keys.firstMatch)?.bytes { take($0, key) }
    }
  }

  private func change(at offset: UInt64, of log: NamedLog) async throws(OperationError)
    -> MissedChange
  {
    let position: UInt64 = try await call.core.scans.run(for: call.caller.subject) { attempt in
      Result { () throws(CommitLogError) in
        try attempt.readers.logReader.deletedEnd(before: offset + 1, of: log)
      }
    }.mapError(call.core.failure(of:)).get()
    return MissedChange(of: log.id, end: offset + 1, position: position)
  }
}
