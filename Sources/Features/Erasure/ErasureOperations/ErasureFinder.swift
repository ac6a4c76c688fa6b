import ClusterProtocol
import CommitLog
import Indexing
import LogAPI
import LogOperations
import LogState
import Protobuf
import ReplicaAccess
import Replication
import Terms

/// Finds what one call of Erase has to remove, pass by pass. A pass searches only what the earlier ones have not.
///
/// A letter has the key and tags of its record, and names the log and offset of that record in its headers. So a request with
/// terms finds letters like other records, and only checks where they come from. Records that go for another cause, such as their
/// offsets, are *origins*, and all letters are read to find theirs. Those letters become origins too, so the logs with letters are
/// read again until that adds none.
struct ErasureFinder {
  private let call: MethodCall
  private let request: EraseRequest
  private let terms: TermSet
  /// By the id of the log: up to where it is searched.
  private var searched: [UInt64: UInt64] = [:]
  /// By the id of the log: up to where it has to be searched, if not to its end.
  var ends: [UInt64: UInt64] = [:]
  /// By the name of the log.
  private var origins: [String: DeletionVector] = [:]
  /// By the name of the log, as in `ErasureFinding`. An earlier value may have left its log, and live on in a letter.
  private var endedKeys: [String: [[UInt8]: UInt64]] = [:]
  /// By the place of a term: how many records have it.
  private var counts: [UInt64]
  /// What the erasure cannot remove.
  var remains: ErasureRemains = .init()

  private var core: LogServiceCore { call.core }

  init(_ request: EraseRequest, _ call: MethodCall) throws(OperationError) {
    self.request = request
    self.call = call
    terms = try TermSet(request.terms).narrowed(checking: request.withTags)
    counts = terms.terms.map { _ in 0 }
  }

  /// As in `EraseResponse`.
  var matches: [UInt64] {
    request.terms.map { term in
      term.bytes.withUnsafeBytes { terms.place(of: term.kind, $0) }.map { counts[$0] } ?? 0
    }
  }

  /// Makes one pass, and returns the records that the erasure can remove.
  mutating func find() async throws(OperationError) -> [ErasureFinding] {
    guard !request.deleted else { return [] }
    // The routes must not be older than the logs.
    let state: CommittedLogs = core.runner.logs
    guard
      let (routes, queues, erasures) = await core.runner.readState({
        ($0.knownLetterRoutes, $0.queues, $0.erasures)
      })
    else { throw OperationError(.noLeader) }
    let scope = try ErasureScope(request.log, in: state, routes, for: call.caller)
    if !request.offsets.isEmpty, origins.isEmpty { try await noteOffsets(in: scope) }
    remains.deny(scope.denied, to: call.caller, among: request.log)
    var found: [UInt64: [ErasureFinding]] = [:]
    var pending: [ErasureScope.Target] = scope.targets
    while !pending.isEmpty {
      var hasNewOrigins: Bool = false
      for target in pending where !unsearched(of: target).isEmpty {
        var finding = ErasureFinding(in: target)
        if target.log?.compacts == true { finding.tombstones = erasures.tombstones(in: target.id) }
        try await search(for: &finding, in: scope, state)
        let all: [ErasureFinding] =
          request.endsKeys ? [finding] : try await EarlierValues.around(finding, state, call)
        found[target.id] = all.filter { !$0.isEmpty }
        guard all.last?.endedKeys.isEmpty == false || !origins.isEmpty else { continue }
        for each in all where addOrigins(of: each) { hasNewOrigins = true }
      }
      pending = hasNewOrigins ? scope.targets.filter(scope.mayHaveLetters) : []
    }
    for target in scope.targets {
      searched[target.id] = unsearched(of: target).upperBound
      if target.isNamed, let queue = queues[target.id] { noteSchedules(of: queue, in: target) }
    }
    // If the call ends between two entries, its repeat needs the records to find their letters.
    let order: [ErasureScope.Target] =
      scope.targets.filter(scope.mayHaveLetters).reversed()
      + scope.targets.filter { !scope.mayHaveLetters($0) }
    return order.flatMap { found[$0.id] ?? [] }.filter { finding in
      for (place, count) in finding.matches { counts[place] += count }
      let isRemovable: Bool = finding.target.isPermitted && finding.target.log != nil
      if !isRemovable { remains.leave(finding, for: call.caller) }
      return isRemovable
    }
  }

  private func unsearched(of target: ErasureScope.Target) -> Range<UInt64> {
    let start: UInt64 = searched[target.id] ?? 0
    return start..<max(start, ends[target.id] ?? target.applied.offsets.upperBound)
  }

  private func search(
    for finding: inout ErasureFinding, in scope: ErasureScope, _ state: CommittedLogs
  )
    async throws(OperationError)
  {
    let target: ErasureScope.Target = finding.target
    let range: Range<UInt64> = unsearched(of: target)
    let own: DeletionVector = (terms.isEmpty ? origins[target.name] : nil) ?? DeletionVector()
    let readsLetters: Bool = !origins.isEmpty && scope.mayHaveLetters(target)
    let search: ErasureSearch =
      terms.isEmpty && !readsLetters
      ? ErasureSearch(
        offsets: own.runs().map { $0.offsets.clamped(to: range) }.filter { !$0.isEmpty })
      : ErasureSearch(readsLetters ? TermSet() : terms, in: range, of: target.applied)
    try await search.run(in: target.id, call) { hit in
      let places: [Int] = places(ofTermsIn: hit)
      guard
        !places.isEmpty && (target.isNamed || scope.mayBeCopy(hit)) || own.contains(hit.offset)
          || readsLetters && isLetterOfOrigins(hit, state)
      else { return }
      finding.add(hit)
      guard !finding.tombstones.contains(hit.offset) else { return }
      for place in places { finding.matches[place, default: 0] += 1 }
    }
  }

  private func places(ofTermsIn hit: ErasureSearch.Hit) -> [Int] {
    var places: [Int] = []
    hit.withContent { content in
      guard terms.hasRequired(content) else { return }
      RecordTerm.forEach(in: content) { kind, bytes in
        if let place = terms.place(of: kind, bytes), !places.contains(place) {
          places.append(place)
        }
      }
    }
    return places
  }

  // MARK: Origins

  private mutating func noteOffsets(in scope: ErasureScope) async throws(OperationError) {
    try await core.requirePartition(named: request.log)
    guard let target = scope.targets.first, target.isNamed else { throw .noSuchLog(request.log) }
    if let last = request.offsets.max(), last >= target.applied.offsets.upperBound {
      throw .offsetOutOfRange(offset: last, available: target.applied.offsets)
    }
    origins[target.name] = DeletionVector(
      Set(request.offsets).sorted().map { DeletionVector.Run($0..<$0 + 1, bytes: 0) })
  }

  /// Returns whether one of the records is new.
  private mutating func addOrigins(of finding: ErasureFinding) -> Bool {
    var all: DeletionVector = origins[finding.target.name] ?? DeletionVector()
    let before: UInt64 = all.count
    all.add(finding.records, in: 0..<UInt64.max)
    origins[finding.target.name] = all
    endedKeys[finding.target.name, default: [:]].merge(finding.endedKeys, uniquingKeysWith: max)
    return all.count > before
  }

  /// A letter that is older than the log comes from an earlier one of that name.
  private func isLetterOfOrigins(_ hit: ErasureSearch.Hit, _ state: CommittedLogs) -> Bool {
    hit.origins.contains { (log, offset, time) in
      guard time >= state.named[log]?.created ?? 0 else { return false }
      return origins[log]?.contains(offset) == true || offset < endedKeys[log]?[hit.key] ?? 0
    }
  }

  // MARK: Schedules

  /// A schedule has a record of its own, and goes on to add copies of it.
  private mutating func noteSchedules(of queue: QueueState, in target: ErasureScope.Target) {
    for schedule in queue.schedules.values {
      var job = LogAPI.Record()
      job.headers = (schedule.definition?.headers.pairs ?? []).map { (pair) -> Header in
        var header = Header()
        header.name = pair.key
        header.value = Array(pair.value.utf8)
        return header
      }
      guard !terms.isEmpty, job.serialized().withUnsafeBytes(terms.matches) else { continue }
      remains.leave(schedule: schedule.name, of: target.name)
    }
  }
}

extension EraseRequest {
  /// Whether all records of its keys go, so that a compacted log gets tombstones for them.
  var endsKeys: Bool { !keys.isEmpty && withTags.isEmpty }
  var terms: [RecordTerm] { keys.map { RecordTerm(.key, $0) } + tags.map { RecordTerm(.tag, $0) } }
}
