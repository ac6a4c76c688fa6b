import ClusterProtocol
import CommitLog
import ErasureCoordinator
import LogAPI
import LogOperations
import LogState
import QueueCoordinator
import QueueOperations
import ReplicaAccess
import Replication

/// One call of Erase, on the leader.
///
/// A pass searches the logs up to their present ends, and removes what it has found. Records can arrive meanwhile, also
/// dead letters that are copies of those found. So passes go on until one finds nothing, but in each log only up to where it
/// ended when a pass had first removed records from it. No record from before that stays, and none after it goes.
///
/// What cannot be removed does not keep the rest from going. The call fails for it at the end.
struct Eraser {
  private typealias Step = (marks: [ErasureStep.Marks], growth: Int)

  private static let stepBytes: Int = 256 << 10
  /// Less than another server waits for a call that it has forwarded.
  private static let longestWait: Duration = .seconds(50)
  private static let pollInterval: Duration = .milliseconds(50)

  private let call: MethodCall
  private let request: EraseRequest
  private var finder: ErasureFinder
  private var step: ErasureStep
  /// By the name of the log.
  private var counts: [String: UInt64] = [:]
  private var erasure: ErasureState?
  private var lastEntry: UInt64 = 0
  /// How many entries the current pass has appended, and the end of each log at the entry that removed its records.
  private var pass: (entries: Int, ends: [UInt64: UInt64]) = (0, [:])
  /// When the wait for transactions ends, once it has begun.
  private var waitEnd: ContinuousClock.Instant?

  private var core: LogServiceCore { call.core }

  init(_ request: EraseRequest, _ call: MethodCall) throws(OperationError) {
    try Self.validate(request)
    self.request = request
    self.call = call
    finder = try ErasureFinder(request, call)
    step = ErasureStep(of: request.log, by: call.caller.subject, isUrgent: request.now)
  }

  private static func validate(_ request: EraseRequest) throws(OperationError) {
    if let ambiguity = request.ambiguity { throw .invalid("tags", ambiguity) }
    let (field, terms): (String, [[UInt8]]) =
      request.tags.isEmpty ? ("keys", request.keys) : ("tags", request.tags)
    guard !terms.contains([]) else { throw .invalid(field, "none of them may be empty") }
    guard terms.count <= EraseRequest.maxTerms else {
      throw .invalid(field, "\(terms.count) are too many: the limit is \(EraseRequest.maxTerms)")
    }
    guard request.withTags.isEmpty || !terms.isEmpty else {
      throw .invalid("with_tags", "narrows keys or tags: name those too")
    }
    guard [!terms.isEmpty, !request.offsets.isEmpty, request.deleted].count(where: { $0 }) == 1
    else { throw .invalid("keys", "give either keys, or tags, or offsets, or `deleted`") }
    guard request.log.isEmpty == request.deleted else {
      throw .invalid(
        "log", request.deleted ? "`deleted` concerns all logs: name none" : "name a log")
    }
    guard request.offsets.isEmpty || !request.log.hasSuffix("*") else {
      throw .invalid("offsets", "offsets differ between logs: name one, not a pattern")
    }
  }

  mutating func run() async throws(OperationError) -> EraseResponse {
    try call.requireLeader()
    guard await core.runner.linearizableEnd() != nil else { throw OperationError(.noLeader) }
    var response = EraseResponse()
    var found: [ErasureFinding] = try await finder.find()
    if request.dryRun {
      for finding in found {
        counts[finding.target.shownName, default: 0] += UInt64(finding.jobs.count)
      }
      _ = steps(for: found)
    } else {
      // The erasure also stores that it is incomplete, which the last search may have shown.
      repeat {
        try await makePass(over: found)
        found = try await finder.find()
      } while !found.isEmpty || !step.isIncomplete && !finder.remains.isEmpty
      response.unconfirmed = await core.survey.servers(behind: lastEntry)
    }
    if var state = erasure {
      state.leavesVersions = core.survey.bucketKeepsVersions
      response.erasure = ErasureInfo(state)
    }
    response.logs = counts.filter { $0.value > 0 }.sorted { $0.key < $1.key }.map {
      ErasedLog(name: $0.key, records: $0.value)
    }
    response.records = counts.values.reduce(0, +)
    response.matches = finder.matches
    response.skipped = finder.remains.logs
    response.advice = finder.remains.advice
    if !request.allowIncomplete, let failure = response.failure { throw .reported(failure) }
    return response
  }

  private mutating func makePass(over found: [ErasureFinding]) async throws(OperationError) {
    pass = (0, [:])
    var (free, held): ([ErasureFinding], [ErasureFinding]) = ([], [])
    for finding in found {
      if holdingEnd(of: finding) == nil { free.append(finding) } else { held.append(finding) }
    }
    if !free.isEmpty || held.isEmpty { try await remove(free) }
    if !held.isEmpty { try await remove(await awaitTransactions(of: held)) }
    // The records of a later entry may have got dead letters in the log of an earlier one. Tombstones must not be found.
    for log in found.compactMap({ core.runner.log(id: $0.target.id) })
    where finder.ends[log.id] == nil {
      let isLate: Bool = log.isQueue || pass.entries > 1 && !log.compacts
      finder.ends[log.id] = (isLate ? nil : pass.ends[log.id]) ?? log.offsets.upperBound
    }
  }

  // MARK: Transactions

  /// The log's stable end, if some of the records cannot go before a transaction has ended. A queue takes no job after that end.
  private func holdingEnd(of finding: ErasureFinding) -> UInt64? {
    let logs: LogTable = core.runner.logs.named
    guard let log = logs[id: finding.target.id], log.stableEnd < finding.end else { return nil }
    let open: DeletionVector = logs.openRecords(in: log.id)
    let isHeld: Bool =
      log.isQueue
      || finding.chunks.contains { chunk in
        chunk.runs(from: log.stableEnd).contains { open.overlaps($0.offsets) }
      }
    return isHeld ? log.stableEnd : nil
  }

  /// Returns the findings without what is still held back when the wait ends.
  private mutating func awaitTransactions(of held: [ErasureFinding]) async -> [ErasureFinding] {
    let end: ContinuousClock.Instant = waitEnd ?? .now + Self.longestWait
    waitEnd = end
    while held.contains(where: { holdingEnd(of: $0) != nil }), .now < end,
      (try? await Task.sleep(for: Self.pollInterval)) != nil
    {}
    return held.map { (finding) -> ErasureFinding in
      guard let stableEnd = holdingEnd(of: finding) else { return finding }
      finder.remains.leave(
        finding, heldBy: core.runner.logs.named.transaction(holding: finding.target.id)?.id)
      var stable: ErasureFinding = finding
      stable.drop(from: stableEnd)
      return stable
    }
  }

  // MARK: Removing

  /// Jobs go first, because the sweep concerns what is removed before the erasure's last entry.
  private mutating func remove(_ found: [ErasureFinding]) async throws(OperationError) {
    for finding in found where !finding.jobs.isEmpty { try await purge(finding) }
    let steps: [Step] = steps(for: found)
    step.isIncomplete = !finder.remains.isEmpty
    step.growth = steps.reduce(0) { $0 + $1.growth }
    for (marks, growth) in steps {
      step.marks = marks
      let outcome: CommandOutcome = await core.runner.request(
        .coordinated(ErasureRequest.erase(step)), by: call.rights)
      switch outcome.answer(as: ErasureOutcome.self) {
      case .erased(let state, let entry, let ends)?:
        erasure = state
        lastEntry = entry
        pass.entries += 1
        pass.ends.merge(ends) { $1 }
        step.id = state.id
        step.jobs = 0
        step.growth -= growth
      case .tooLarge(let room, let limit)?:
        throw OperationError(
          reason: .erasureTooLarge,
          "marking these records takes \(step.growth) bytes, but limits.deletionVectorBytes (\(limit)) leaves \(room): "
            + (step.id == 0 && step.jobs == 0 ? "nothing was erased" : "only some were erased"),
          metadata: [("limit", "\(limit)")])
      case nil: throw OperationError(core.runner.failure(of: outcome) ?? .noLeader)
      }
    }
  }

  private mutating func purge(_ finding: ErasureFinding) async throws(OperationError) {
    guard let log = core.runner.log(id: finding.target.id) else { return }
    let queue = QueueHandle(log, core, rights: call.rights)
    for start in stride(from: 0, to: finding.jobs.count, by: QueueRequest.maxChosen) {
      let change = JobChangeStep(
        .purge(.all, end: finding.end), Array(finding.jobs[start...].prefix(QueueRequest.maxChosen))
      )
      guard case .changed(let jobs) = try await queue.submit(.change(change)) else {
        throw .notReady
      }
      counts[finding.target.shownName, default: 0] += UInt64(jobs)
      step.jobs += UInt64(jobs)
    }
  }

  /// Divides the records among entries, and counts those that nothing else has removed meanwhile.
  private mutating func steps(for found: [ErasureFinding]) -> [Step] {
    var (steps, bytes): ([Step], Int) = ([([], 0)], 0)
    var changed: [UInt64: NamedLog] = [:]
    for finding in found {
      guard var log = changed[finding.target.id] ?? core.runner.log(id: finding.target.id),
        !log.isQueue
      else { continue }
      defer { changed[log.id] = log }
      let chunks: [DeletionVector] = finding.chunks
      for (place, chunk) in chunks.enumerated() {
        var marks = ErasureStep.Marks(log: log.id, chunk)
        marks.terms = finding.terms
        marks.tombstones = finding.tombstoneCount(in: chunk)
        // A log gets its tombstones once, after the last record that has to go.
        if place == chunks.count - 1 {
          marks.missed = finding.missed
          if finder.ends[log.id] == nil, request.endsKeys {
            marks.keys = finding.lastOfKeys.sorted { $0.value.offset < $1.value.offset }.map(\.key)
          }
        }
        if place > 0 || bytes > 0 && bytes + marks.bytes > Self.stepBytes {
          steps.append(([], 0))
          bytes = 0
        }
        let before: DeletionVector = log.removed
        log.remove(chunk)
        counts[finding.target.shownName, default: 0] +=
          max(log.removed.count - before.count, marks.tombstones) - marks.tombstones
        steps[steps.count - 1].marks.append(marks)
        steps[steps.count - 1].growth += log.removed.encodedBytes - before.encodedBytes
        bytes += marks.bytes
      }
    }
    return steps
  }
}
