import ClusterProtocol
import CommitLog
import Indexing
import LogAPI
import LogState
import Maintenance
import Protobuf
import ReplicaAccess
import Replication
import Terms

/// Finds what one call of Erase has to remove, pass by pass. A pass searches only what the earlier ones have not.
///
/// A letter has the key and tags of its record, and names the log and offset of that record in its headers. So a request with
/// terms finds letters like other records, and only checks where they come from. A request with offsets reads all letters. Those
/// that it finds may have letters of their own, so their offsets join the request's, and the logs with such letters are read again.
struct ErasureFinder {
  private let call: MethodCall
  private let request: EraseRequest
  private let terms: TermSet
  /// By the id of the log: up to where it is searched.
  private var searched: [UInt64: UInt64] = [:]
  /// By the id of the log: up to where it has to be searched, if not to its end.
  var ends: [UInt64: UInt64] = [:]
  /// For a request with offsets, by the name of the log: the records whose letters go.
  private var origins: [String: DeletionVector] = [:]
  /// By the place of a term: how many records have it.
  private var counts: [UInt64]
  /// What the erasure cannot remove.
  var remains: ErasureRemains = ErasureRemains()

  private var core: LogServiceCore { call.core }

  init(_ request: EraseRequest, _ call: MethodCall) {
    self.request = request
    self.call = call
    terms = TermSet(request.terms)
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
    guard let (routes, queues) = await core.runner.readState({ ($0.knownLetterRoutes, $0.queues) })
    else { throw OperationError(.noLeader) }
    let scope: ErasureScope = try ErasureScope(request.log, in: state, routes, for: call.caller)
    if !request.offsets.isEmpty, origins.isEmpty { try await noteOffsets(in: scope) }
    remains.deny(scope.denied, to: call.caller, among: request.log)
    var found: [UInt64: ErasureFinding] = [:]
    var pending: ArraySlice<ErasureScope.Target> = scope.targets[...]
    while let target = pending.popFirst() {
      let finding: ErasureFinding = try await search(target, in: scope, state)
      found[target.id] = finding
      guard terms.isEmpty, addOrigins(of: finding) else { continue }
      let holders: [UInt64] = scope.letterLogs[target.name] ?? []
      pending += scope.targets.filter { holders.contains($0.id) && found[$0.id] != nil }
    }
    var removable: [ErasureFinding] = []
    for target in scope.targets {
      searched[target.id] = unsearched(of: target).upperBound
      if target.isNamed, let queue = queues[target.id] { noteSchedules(of: queue, in: target) }
      guard var finding = found[target.id], !finding.isEmpty else { continue }
      guard target.isPermitted, let log = target.log else {
        remains.leave(finding, for: call.caller)
        continue
      }
      if request.keys.isEmpty { try await addOlderValues(to: &finding, in: log) }
      removable.append(finding)
    }
    return removable
  }

  private func unsearched(of target: ErasureScope.Target) -> Range<UInt64> {
    let start: UInt64 = searched[target.id] ?? 0
    return start..<max(start, ends[target.id] ?? target.applied.offsets.upperBound)
  }

  private mutating func search(
    _ target: ErasureScope.Target, in scope: ErasureScope, _ state: CommittedLogs
  ) async throws(OperationError) -> ErasureFinding {
    let range: Range<UInt64> = unsearched(of: target)
    let own: DeletionVector = (target.isNamed ? origins[target.name] : nil) ?? DeletionVector()
    let search: ErasureSearch =
      terms.isEmpty && !scope.mayHaveLetters(target)
      ? ErasureSearch(
        offsets: own.runs().map { $0.offsets.clamped(to: range) }.filter { !$0.isEmpty })
      : ErasureSearch(terms, in: range, of: target.applied)
    var finding: ErasureFinding = ErasureFinding(in: target)
    guard !range.isEmpty else { return finding }
    try await search.run(in: target.id, call) { hit in
      let isWanted: Bool =
        terms.isEmpty
        ? own.contains(hit.offset) || isLetterOfOrigins(hit, state)
        : target.isNamed || scope.mayBeCopy(hit)
      guard isWanted else { return }
      finding.add(hit)
      countTerms(of: hit)
    }
    return finding
  }

  private mutating func countTerms(of hit: ErasureSearch.Hit) {
    var places: [Int] = []
    hit.withContent { content in
      RecordTerm.forEach(in: content) { kind, bytes in
        if let place = terms.place(of: kind, bytes), !places.contains(place) {
          places.append(place)
        }
      }
    }
    for place in places { counts[place] += 1 }
  }

  // MARK: Offsets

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
    return all.count > before
  }

  /// A letter that is older than the log comes from an earlier one of that name.
  private func isLetterOfOrigins(_ hit: ErasureSearch.Hit, _ state: CommittedLogs) -> Bool {
    hit.origins.contains { (log, offset) in
      origins[log]?.contains(offset) == true && hit.timestamp >= state.named[log]?.created ?? 0
    }
  }

  // MARK: Compacted logs and schedules

  /// If a key's latest record goes without a tombstone, its earlier ones have to go too, or one of them would be current again.
  /// A tombstone would not do, because it could replace a value that arrives meanwhile.
  private func addOlderValues(to finding: inout ErasureFinding, in log: NamedLog)
    async throws(OperationError)
  {
    var latest: [[UInt8]: UInt64] = finding.lastOfKeys
    func search(_ range: Range<UInt64>, _ take: (ErasureSearch.Hit, [UInt8]) -> Void)
      async throws(OperationError)
    {
      guard !latest.isEmpty, !range.isEmpty else { return }
      let keys: TermSet = TermSet(latest.keys.map { RecordTerm(.key, $0) })
      try await ErasureSearch(keys, in: range, of: finding.target.applied).run(in: log.id, call) {
        if let key = $0.withContent(keys.firstMatch)?.bytes { take($0, key) }
      }
    }
    try await search(min(latest.values.min() ?? 0, log.stableEnd)..<log.stableEnd) { hit, key in
      if hit.offset > latest[key] ?? .max { latest[key] = nil }
    }
    guard let last = latest.values.max() else { return }
    let erased: DeletionVector = finding.records
    var older: ErasureFinding = ErasureFinding(in: finding.target)
    var hasReplaced: Bool = log.offsets.lowerBound > 0 || log.removed.overlaps(0..<last)
    try await search(0..<last) { hit, key in
      guard hit.offset < latest[key] ?? 0 else { return }
      hasReplaced = true
      if !erased.contains(hit.offset) { older.add(hit) }
    }
    finding.prepend(older)
    guard hasReplaced else { return }
    let position: UInt64 = try await core.scans.run(for: call.caller.subject) { attempt in
      Result { () throws(CommitLogError) in
        try attempt.readers.logReader.deletedEnd(before: last + 1, of: log)
      }
    }.mapError(core.failure(of:)).get()
    finding.missed = MissedChange(of: log.id, end: last + 1, position: position)
  }

  /// A schedule has a record of its own, and goes on to add copies of it.
  private mutating func noteSchedules(of queue: QueueState, in target: ErasureScope.Target) {
    for schedule in queue.schedules.values {
      var job: LogAPI.Record = LogAPI.Record()
      job.headers = (schedule.definition?.headers.pairs ?? []).map { (pair) -> Header in
        var header: Header = Header()
        header.name = pair.key
        header.value = Array(pair.value.utf8)
        return header
      }
      guard job.serialized().withUnsafeBytes(terms.firstMatch) != nil else { continue }
      remains.leave(schedule: schedule.name, of: target.name)
    }
  }
}

extension EraseRequest {
  var terms: [RecordTerm] { keys.map { RecordTerm(.key, $0) } + tags.map { RecordTerm(.tag, $0) } }
}
