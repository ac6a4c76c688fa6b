import ClusterProtocol
import CommitLog
import GroupAccess
import LogAPI
import LogGroup
import LogState
import NIOCore
import Protobuf

/// One turn of a worker's loop, on any server: commits its results, and finds its next batch. Nothing outlasts the turn but
/// the group's replicated state and the receipt.
package struct WorkTurn {
  /// How often the results are fitted to slots that keep changing.
  private static let maxCommits: Int = 4

  private let request: WorkRequest
  private let loop: ServiceLoop
  private let address: String
  private var member: WorkMember
  private var response: WorkResponse = .init()
  /// Whether `response.notAccepted` is complete.
  private var isSettled: Bool = false

  private init(_ request: WorkRequest, _ member: WorkMember, on loop: ServiceLoop, address: String)
  {
    (self.request, self.member, self.loop, self.address) = (request, member, loop, address)
  }

  /// - Parameter address: the worker's, for traces.
  package static func run(
    _ request: WorkRequest, by caller: Requester, on loop: ServiceLoop, address: String
  ) async throws(OperationError) -> WorkResponse {
    try GroupOperations.check(request.group, mayBeKafka: false)
    guard ShortName.isValid(request.worker) else {
      throw .invalid("worker", "a worker's name has \(ShortName.rule)")
    }
    try caller.require([], in: request.group)
    try await loop.core.groups.requireLevel(FeatureLevel.memberSessions, for: "workers over HTTP")
    let member = WorkMember(
      core: loop.core, caller: caller, group: request.group, id: request.receipt?.member ?? 0)
    var turn = WorkTurn(request, member, on: loop, address: address)
    do throws(OperationError) {
      try await turn.serve()
    } catch {
      // A missing log or right ends the worker. Its records must neither wait for its lease, nor be blamed.
      if turn.member.id != 0, !error.isFenced,
        [.notFound, .permissionDenied, .failedPrecondition].contains(error.report.kind)
      {
        try? await turn.member.leave()
      }
      guard error.isFenced else { throw error }
      try await turn.expire()
    }
    // The rules may have changed during the wait.
    try caller.require([], in: request.group)
    return turn.response
  }

  private mutating func serve() async throws(OperationError) {
    guard let receipt = request.receipt else { return try await begin() }
    guard request.purpose != .extend else { return try await extend(receipt) }
    var assignment: GroupAssignment = try await commit(receipt)
    guard request.purpose != .leave else { return try await member.leave() }
    if let lease = request.leaseMs, WorkMember.sessionMs(forLease: lease) != assignment.sessionMs {
      assignment = try await member.heartbeat(leaseMs: lease)
    }
    try await search(assignment)
  }

  private mutating func begin() async throws(OperationError) {
    settle(refusing: "the request has no receipt")
    guard request.purpose != .extend else {
      throw .invalid("extend", "needs the receipt of the batch")
    }
    // A server that has stood still must notice that its client has gone, before it replaces that client's newer member.
    guard await loop.core.runner.linearizableEnd() != nil else { throw .noLeaderToAsk }
    guard !Task.isCancelled else { throw .deadlineExceeded }
    guard request.purpose != .leave else {
      member.id = namesake ?? 0
      return try await member.leave()
    }
    guard !request.logs.isEmpty || loop.core.runner.logs.groups[request.group] != nil else {
      throw .invalid("logs", "the group does not exist yet: name the logs that it reads")
    }
    try await search(member.join(request))
  }

  /// A batch may take as long as its lease, but extensions end at the group's processing limit.
  private mutating func extend(_ receipt: WorkReceipt) async throws(OperationError) {
    let session: UInt32 = try await member.heartbeat(leaseMs: request.leaseMs).sessionMs
    let busyMs: UInt64 = max(loop.core.clock() / 1_000_000, receipt.issuedMs) - receipt.issuedMs
    if busyMs > session, receipt.slots.contains(where: { !$0.records.isEmpty }) {
      _ = try await member.heartbeat(busyMs: UInt32(clamping: busyMs))
    }
    response.receipt = receipt
  }

  private mutating func commit(_ receipt: WorkReceipt) async throws(OperationError)
    -> GroupAssignment
  {
    // The leader may keep a commit waiting, for the disk or for a rate limit.
    let session: UInt32 =
      loop.core.runner.logs.groups[request.group]?.member(member.id)?.sessionMs ?? .max
    let renewals = member.keepAlive(sessionMs: session, isFresh: false, on: loop.eventLoop)
    defer { renewals.cancel() }
    var owned: [GroupSlot]?
    for _ in 0..<Self.maxCommits {
      let commit = WorkCommit(request.results, receipt, owned: owned, loop.core.validator)
      guard let answer = try await submit(commit) else {
        owned = try await member.heartbeat().slots
        continue
      }
      (response.notAccepted, isSettled) = (commit.notAccepted, true)
      if commit.unanswered > 0, request.purpose == .next {
        response.notes.append(WorkNotes.unanswered)
      }
      for step in commit.progress where answer.deadLetterSlots.contains(step.slot) {
        response.notes.append(WorkNotes.givenUp(id: receipt.id(at: step.toPosition)))
      }
      return answer
    }
    settle(refusing: WorkCommit.inDoubt)
    return try await member.heartbeat()
  }

  private func submit(_ commit: WorkCommit) async throws(OperationError) -> GroupAssignment? {
    guard !commit.progress.isEmpty else { return try await member.heartbeat() }
    return try await member.commit(commit.progress, appends: commit.outputs.appends)
  }

  private mutating func search(_ assignment: GroupAssignment) async throws(OperationError) {
    let renewals = member.keepAlive(
      sessionMs: assignment.sessionMs, isFresh: true, on: loop.eventLoop)
    defer { renewals.cancel() }
    var search = WorkSearch(request, member, assignment, on: loop, address: address)
    do {
      response.batch = try await search.run()
    } catch {
      // A repeated first request would count as the death of this member.
      guard request.receipt == nil, [.unavailable, .aborted].contains(error.report.kind) else {
        throw error
      }
      response.notes.append(error.message)
    }
    response.receipt = response.batch?.receipt ?? search.emptyReceipt
    response.notes += search.notes
  }

  /// Answers a worker that is no member any more.
  private mutating func expire() async throws(OperationError) {
    guard await loop.core.runner.linearizableEnd() != nil else { throw .noLeaderToAsk }
    // Two workers of one name would replace each other for ever, and their records would be blamed.
    guard namesake == nil else {
      throw OperationError(
        .failedPrecondition,
        "another worker has begun with the name \"\(request.worker)\", and has replaced this one: give each a name of its own",
        reason: "FENCED")
    }
    settle(refusing: WorkCommit.inDoubt)
    response.notes.append(WorkNotes.expired)
  }

  /// The id of the caller's member with the worker's name, as far as this server knows.
  private var namesake: UInt64? {
    loop.core.runner.logs.groups[request.group]?.members.first {
      $0.name == request.worker && $0.subject.isExactly(member.caller.subject)
    }?.id
  }

  private mutating func settle(refusing reason: String) {
    if !isSettled {
      (response.notAccepted, isSettled) = (request.results.map { ($0.id, reason) }, true)
    }
  }
}
