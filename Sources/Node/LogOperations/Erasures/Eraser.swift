import ClusterProtocol
import CommitLog
import Coordinators
import Indexing
import LogAPI
import LogState
import ReplicaAccess
import Replication
import Terms

/// One call of Erase, on the leader.
///
/// A pass searches the logs up to their present ends, and removes what it has found. Records can arrive meanwhile, also
/// dead letters that are copies of those found. So passes go on until one finds nothing, but in each log only up to where it
/// ended when a pass had first removed records from it. No record from before that stays, and none after it goes.
struct Eraser {
  /// The records that a pass has found in one log.
  private struct Finding {
    let log: NamedLog
    let search: ErasureSearch
  }

  private static let stepBytes: Int = 256 << 10
  /// Less than another server waits for a call that it has forwarded.
  private static let longestWait: Duration = .seconds(50)
  private static let pollInterval: Duration = .milliseconds(50)

  private let call: MethodCall
  private let request: EraseRequest
  private let terms: TermSet
  private let offsets: [UInt64]
  private var step: ErasureStep
  /// By the id of the log: up to where it is searched, and up to where it has to be.
  private var searched: [UInt64: UInt64] = [:]
  private var ends: [UInt64: UInt64] = [:]
  private var counts: [String: UInt64] = [:]
  private var response: EraseResponse = EraseResponse()
  private var lastEntry: UInt64 = 0

  private var core: LogServiceCore { call.core }

  init(_ request: EraseRequest, _ call: MethodCall) throws(OperationError) {
    (self.request, self.call) = (request, call)
    terms = try TermSet(keys: request.keys, tags: request.tags)
    offsets = Set(request.offsets).sorted()
    step = ErasureStep(of: request.log, by: call.caller.subject, isUrgent: request.now)
    guard [!terms.isEmpty, !offsets.isEmpty, request.deleted].count(where: { $0 }) == 1 else {
      throw .invalid("keys", "give either keys and tags, or offsets, or `deleted`")
    }
    guard request.log.isEmpty == request.deleted else {
      throw .invalid(
        "log", request.deleted ? "`deleted` concerns all logs: name none" : "name a log")
    }
    guard offsets.isEmpty || !request.log.hasSuffix("*") else {
      throw .invalid("offsets", "offsets differ between logs: name one, not a pattern")
    }
  }

  mutating func run() async throws(OperationError) -> EraseResponse {
    try call.requireLeader()
    guard await core.runner.linearizableEnd() != nil else { throw OperationError(.noLeader) }
    if !offsets.isEmpty { try await checkOffsets() }
    var found: [Finding] = try await search()
    if request.dryRun {
      _ = steps(for: found)
    } else {
      repeat {
        for finding in found { try await awaitTransactions(of: finding) }
        try await remove(found)
        found = try await search()
      } while !found.isEmpty
      response.unconfirmed = await core.cluster.servers(behind: lastEntry)
    }
    response.logs = counts.sorted { $0.key < $1.key }.map {
      ErasedLog(name: $0.key, records: $0.value)
    }
    response.records = counts.values.reduce(0, +)
    return response
  }

  private func checkOffsets() async throws(OperationError) {
    let scope: ErasureScope = try ErasureScope(request.log, in: core.runner.logs, for: call.caller)
    try await core.requirePartition(named: request.log)
    guard let available = scope.logs.first?.offsets, let last = offsets.last,
      last >= available.upperBound
    else { return }
    throw .offsetOutOfRange(offset: last, available: available)
  }

  // MARK: Searching

  private mutating func search() async throws(OperationError) -> [Finding] {
    guard !request.deleted else { return [] }
    let scope: ErasureScope = try ErasureScope(request.log, in: core.runner.logs, for: call.caller)
    response.skipped = scope.skipped
    var found: [Finding] = []
    for log in scope.logs {
      let (start, end): (UInt64, UInt64) = (
        searched[log.id] ?? 0, ends[log.id] ?? log.offsets.upperBound
      )
      guard start < end else { continue }
      searched[log.id] = end
      let search: ErasureSearch = try await search(start..<end, of: log)
      if !search.chunks.isEmpty { found.append(Finding(log: log, search: search)) }
    }
    return found
  }

  private func search(_ range: Range<UInt64>, of log: NamedLog) async throws(OperationError)
    -> ErasureSearch
  {
    var search: ErasureSearch = ErasureSearch(
      terms, or: offsets, in: range, usesIndex: log.isIndexed)
    while !search.isFinished, case let state = core.runner.logs,
      let current = state.named[id: log.id]
    {
      guard !Task.isCancelled else { throw .deadlineExceeded }
      let applied: AppliedLog = AppliedLog(
        current, history: state.histories.current, entry: state.index)
      search = await core.scans.run(for: call.caller.subject) { [search, core] attempt in
        search.next(in: applied, core.indexes, attempt)
      }
      guard let failure = search.failure else { continue }
      // Retention may have overtaken the step.
      guard core.runner.log(id: log.id)?.offsets.lowerBound ?? .max > current.offsets.lowerBound
      else {
        throw core.failure(of: failure)
      }
    }
    return search
  }

  private func awaitTransactions(of finding: Finding) async throws(OperationError) {
    let end: ContinuousClock.Instant = .now + Self.longestWait
    while case let logs = core.runner.logs.named, let log = logs[id: finding.log.id],
      log.stableEnd < log.offsets.upperBound, case let open = logs.openRecords(in: log.id),
      finding.search.chunks.contains(where: { chunk in
        chunk.runs(from: log.stableEnd).contains { open.overlaps($0.offsets) }
      })
    {
      guard .now < end, (try? await Task.sleep(for: Self.pollInterval)) != nil else {
        throw OperationError(
          reason: .transactionOpen,
          "a record to erase from the log \"\(log.name)\" is in an open transaction: try again when it has ended",
          metadata: [
            ("log", log.name), ("transaction", logs.transaction(holding: log.id)?.id ?? ""),
          ])
      }
    }
  }

  // MARK: Removing

  /// Divides the records among entries, and counts those that nothing else has removed meanwhile.
  private mutating func steps(for found: [Finding]) -> [(marks: [ErasureStep.Marks], growth: Int)] {
    var (steps, bytes): ([(marks: [ErasureStep.Marks], growth: Int)], Int) = ([([], 0)], 0)
    for finding in found {
      guard var log = core.runner.log(id: finding.log.id) else { continue }
      let chunks: [DeletionVector] = finding.search.chunks
      for (place, chunk) in chunks.enumerated() {
        var marks: ErasureStep.Marks = ErasureStep.Marks(log: log.id, chunk)
        // A log gets its tombstones once, after the last record that has to go.
        if place == chunks.count - 1, log.compacts, ends[log.id] == nil {
          marks.keys = terms[.key].filter(finding.search.keys.contains)
        }
        if place > 0 || bytes > 0 && bytes + marks.bytes > Self.stepBytes {
          steps.append(([], 0))
          bytes = 0
        }
        let before: DeletionVector = log.removed
        log.remove(chunk)
        counts[LogName.explicit(log.name, among: log.partitions), default: 0] +=
          log.removed.count - before.count
        steps[steps.count - 1].marks.append(marks)
        steps[steps.count - 1].growth += log.removed.encodedBytes - before.encodedBytes
        bytes += marks.bytes
      }
    }
    return steps
  }

  private mutating func remove(_ found: [Finding]) async throws(OperationError) {
    let steps: [(marks: [ErasureStep.Marks], growth: Int)] = steps(for: found)
    var reached: [UInt64: UInt64] = [:]
    step.growth = steps.reduce(0) { $0 + $1.growth }
    for (marks, growth) in steps {
      step.marks = marks
      let outcome: CommandOutcome = await core.runner.request(
        .coordinated(ErasureRequest.erase(step)), by: call.rights)
      switch outcome.answer(as: ErasureOutcome.self) {
      case .erased(let erasure, let entry, let logEnds)?:
        (step.id, lastEntry, response.erasure) = (erasure.id, entry, ErasureInfo(erasure))
        reached.merge(logEnds) { $1 }
        step.growth -= growth
      case .tooLarge(let room, let limit)?:
        throw OperationError(
          reason: .erasureTooLarge,
          "marking these records takes \(step.growth) bytes, but limits.deletionVectorBytes (\(limit)) leaves \(room): "
            + (step.id == 0 ? "nothing was erased" : "only some were erased"),
          metadata: [("limit", "\(limit)")])
      case nil: throw OperationError(core.runner.failure(of: outcome) ?? .noLeader)
      }
    }
    // The records of a later step may have got dead letters in the log of an earlier one. Tombstones must not be found.
    for finding in found where steps.count > 1 && !finding.log.compacts {
      reached[finding.log.id] = core.runner.log(id: finding.log.id)?.offsets.upperBound
    }
    ends.merge(reached) { first, _ in first }
  }
}
