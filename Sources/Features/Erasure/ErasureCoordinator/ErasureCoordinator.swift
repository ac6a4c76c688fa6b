import Maintenance
import ClusterProtocol
import CommitLog
import LogState
import Raft
package import Replication

/// Writes the entries of erasures and sweeps, one request at a time. `Erasures` explains them.
package final class ErasureCoordinator: Coordinator {
  /// A larger step waits for space, as those of compaction do.
  private static let smallBytes: Int = 4 << 10

  private let vectorLimit: Int
  private var requests: [(id: UInt64, request: ErasureRequest)] = []

  package init(_ settings: ReplicaSettings) {
    vectorLimit = settings.maintenance.compaction.deletionVectorBytes
  }

  package var hasRequests: Bool { !requests.isEmpty }

  package func begin(_ request: ErasureRequest, id: UInt64, on host: any CoordinatorHost)
    throws(CommandRefusal)
  {
    try host.requireWritable()
    var need: SpaceRequest = .deletion
    if case .erase(let step) = request {
      let bytes: Int = step.marks.reduce(128) { $0 + $1.bytes }
      let state: Int = step.marks.reduce(128) { $0 + $1.records.encodedBytes }
      need =
        bytes <= Self.smallBytes
        ? SpaceRequest(.free, bytes: UInt64(bytes), state: UInt64(state))
        : .removal(runs: state / 4, bytes: UInt64(bytes - state))
    }
    if try host.admit(need, for: request, id: id) { requests.append((id, request)) }
  }

  package func takeAll() -> [UInt64] { exchange(&requests, with: []).map(\.id) }

  package func write(on host: any CoordinatorHost) {
    let (id, request): (UInt64, ErasureRequest) = requests.removeFirst()
    var entry: LogChanges = LogChanges()
    var change: ErasureChange = ErasureChange()
    let hasLevel12: Bool = host.latest.featureLevel >= FeatureLevel.version21
    switch request {
    case .erase(let step):
      let outcome: ErasureOutcome = erase(step, hasLevel12: hasLevel12, on: host)
      return host.answerWhenCommitted([(id, .coordinated(CoordinatorAnswer(outcome)))])
    case .sweep:
      let (erasures, time): (Erasures, UInt64) = (host.latest.erasures, host.logTime)
      guard erasures.isDue(at: time) else { break }
      change.sweepTime = time
      (entry.changes, change.missed) = Erasures.removals(
        ofTombstones: erasures.open.filter { Erasures.isReady($0, at: time) })
      if !hasLevel12 { change.missed = [] }
    case .uploaded(let sweep): if host.latest.bucket.isOwned { change.uploaded = sweep }
    case .finish(let index, let members, let leavesVersions):
      // A server that has joined meanwhile may have got the records from one that was not clean yet.
      guard host.latest.members.allSatisfy({ members.contains($0.id) }) else { break }
      change.finished = index
      if hasLevel12 {
        change.finishTime = host.logTime
        change.leavesVersions = leavesVersions
      }
      host.forgetErasedTerms(through: index)
    }
    guard change != ErasureChange() else { return host.emit(.resolved(id: id, .done)) }
    entry.erasure = change
    host.propose(.logs, entry)
    host.answerWhenCommitted([(id, .done)])
  }

  private func erase(_ step: ErasureStep, hasLevel12: Bool, on host: any CoordinatorHost)
    -> ErasureOutcome
  {
    let room: Int = max(0, vectorLimit - host.latest.logs.reservedVectorBytes)
    guard step.growth <= room else {
      host.propose(.logs, LogChanges())
      return .tooLarge(room: room, limit: vectorLimit)
    }
    var state: ErasureState = ErasureState()
    (state.log, state.subject, state.time) = (step.log, step.subject, host.logTime)
    state.id = step.id == 0 ? host.latest.histories.number(of: host.latest.tail.nextIndex) : step.id
    state.records = step.jobs
    state.isIncomplete = hasLevel12 && step.isIncomplete
    var removals: [(change: LogChange, terms: ErasedTerms)] = []
    var (ends, compacted): ([UInt64: UInt64], [UInt64]) = ([:], [])
    let tombstones: GroupOutputs = GroupOutputs()
    for marks in step.marks {
      guard let log = host.latest.logs[id: marks.log] else { continue }
      var removal: LogChange = LogChange(of: log.id)
      (removal.removed, removal.isErasure) = (marks.records.encoded, true)
      removals.append((removal, marks.terms))
      ends[log.id] = log.offsets.upperBound
      state.records += marks.records.count - marks.tombstones
      guard log.compacts, !log.isClosed, !marks.keys.isEmpty else { continue }
      tombstones.add(marks.keys.map(Self.tombstone), log: log.name)
      compacted.append(log.id)
    }
    let (erasures, keep): (Erasures, UInt64) = (host.latest.erasures, host.retention.bucketKeep)
    // The keys of the tombstones are in an entry of their own, which comes first. A repeat of the erasure removes them.
    host.proposeEntries { builder in
      var builder: EntryBuilder = builder
      var end: UInt64 = GroupPosition.of(index: builder.nextIndex)
      for part in builder.append(tombstones: tombstones.requests, to: compacted) {
        state.tombstones += [part.log, part.baseOffset, UInt64(part.recordCount), part.bytes]
        end += UInt64(part.recordCount)
        if hasLevel12 { state.tombstoneEnds.append(end) }
      }
      state = erasures.adding(state, isUrgent: step.isUrgent, bucketKeep: keep)
      var change: ErasureChange = ErasureChange()
      change.erasure = state
      if hasLevel12 { change.missed = step.marks.compactMap(\.missed) }
      builder.append(change, removing: removals)
      return builder.entries
    }
    withExtendedLifetime(tombstones) {}
    return .erased(state, entry: host.latest.position.index, ends: ends)
  }

  private static func tombstone(of key: [UInt8]) -> Record {
    var record: Record = Record(value: [])
    (record.key, record.hasNullValue) = (key, true)
    return record
  }
}
