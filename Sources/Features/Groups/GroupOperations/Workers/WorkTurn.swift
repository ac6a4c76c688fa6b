import ClusterProtocol
import CommitLog
import GroupCoordinator
package import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState
import NIOCore
import Protobuf

/// One turn of a worker's loop, on any server: commits its results, and finds its next batch. Nothing outlasts the turn but
/// the group's replicated state and the receipt.
package struct WorkTurn {
  /// What a request's commit shows about that request.
  private enum Novelty {
    /// It has stored the receipt's progress, so no copy of it has been answered.
    case original
    /// It had nothing to store, or only a part.
    case unknown
    /// Its results were stored before, or are void.
    case repeated
  }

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
    try RequestName.check(group: request.group, mayBeKafka: false)
    guard ShortName.isValid(request.worker) else {
      throw .invalid("worker", "a worker's name has \(ShortName.rule)")
    }
    try caller.require([], in: request.group)
    let member = WorkMember(
      core: loop.core, caller: caller, group: request.group, id: request.receipt?.member ?? 0)
    var turn = WorkTurn(request, member, on: loop, address: address)
    do throws(OperationError) {
      try await turn.serve()
    } catch {
      // A missing log or right ends the worker. Its records must neither wait for its lease, nor be blamed.
      if turn.member.id != 0, error.endsWorker { try? await turn.member.leave() }
      guard error.isFenced else { throw error }
      try await turn.expire()
    }
    // The rules may have changed during the wait.
    try caller.require([], in: request.group)
    return turn.response
  }

  private mutating func serve() async throws(OperationError) {
    guard let receipt = request.receipt else { return try await begin() }
    try checkSource()
    guard request.purpose != .extend else { return try await extend(receipt) }
    let (committed, novelty): (GroupAssignment, Novelty) = try await commit(receipt)
    guard request.purpose != .leave else { return try await member.leave() }
    let idle: IdleSlots = novelty == .original ? .init(after: committed) : .init(namedIn: receipt)
    guard request.results.isEmpty, let lease = request.leaseMs,
      WorkMember.sessionMs(forLease: lease) < committed.sessionMs
    else {
      let assignment: GroupAssignment = try await setLease(
        committed, isRepeat: novelty == .repeated)
      return try await search(assignment, idle: idle)
    }
    // If there are records, this may be a copy whose worker has them, and has since asked for more time.
    try await search(committed, idle: idle)
    _ = try await setLease(committed, isRepeat: response.receipt?.slots.isEmpty == false)
  }

  private func checkSource() throws(OperationError) {
    guard !request.logs.isEmpty, let group, request.logs != group.source.origin.logs else { return }
    var config = GroupConfig()
    config.logs = request.logs
    if (try? GroupDefinition(config, existing: group))?.logs != group.source.origin.logs {
      let logs: String = group.source.origin.logs.joined(separator: ", ")
      throw .invalid("logs", "the group reads \(logs), which cannot change")
    }
  }

  /// - Parameter isRepeat: whether the worker may have named another lease since.
  private mutating func setLease(_ assignment: GroupAssignment, isRepeat: Bool)
    async throws(OperationError) -> GroupAssignment
  {
    guard let lease = request.leaseMs, WorkMember.sessionMs(forLease: lease) != assignment.sessionMs
    else { return assignment }
    guard isRepeat else { return try await member.heartbeat(leaseMs: lease) }
    response.notes.append(WorkNotes.leaseKept)
    return assignment
  }

  private mutating func begin() async throws(OperationError) {
    settle(refusing: "the request has no receipt")
    guard request.purpose != .extend else {
      throw .invalid("extend", "needs the receipt of the batch")
    }
    // A server that has stood still must notice that its client has gone, before it replaces that client's newer member.
    try await loop.core.runner.catchUp()
    guard !Task.isCancelled else { throw .deadlineExceeded }
    guard request.purpose != .leave else {
      member.id = namesake.flatMap { isOtherInstance($0) ? nil : $0.id } ?? 0
      return try await member.leave()
    }
    guard !request.logs.isEmpty || group != nil else {
      throw .invalid("logs", "the group does not exist yet: name the logs that it reads")
    }
    let joined: GroupAssignment = try await member.join(request)
    let assignment: GroupAssignment = try await setLease(joined, isRepeat: true)
    try await search(assignment, idle: IdleSlots(namedIn: nil))
  }

  /// A batch may take as long as its lease, but extensions end at the group's processing limit.
  private mutating func extend(_ receipt: WorkReceipt) async throws(OperationError) {
    var assignment: GroupAssignment = try await member.heartbeat()
    let owned: [UInt32: GroupSlot] = Dictionary(assignment.slots.map { ($0.slot, $0) }) { $1 }
    let running: [WorkReceipt.Slot] = receipt.slots.filter { !$0.records.isEmpty }
    guard !receipt.isAnswered(owned) else {
      response.receipt = receipt
      return response.notes.append(WorkNotes.outdated)
    }
    assignment = try await setLease(assignment, isRepeat: false)
    let busyMs: UInt64 = max(loop.core.clock() / 1_000_000, receipt.issuedMs) - receipt.issuedMs
    if busyMs > max(assignment.sessionMs, assignment.processingLimitMs), !running.isEmpty {
      _ = try await member.heartbeat(busyMs: UInt32(clamping: busyMs), holding: receipt)
    }
    // With a new epoch, the batch may have failed, and another be running. Any commit would end an attempt.
    if !running.isEmpty, running.allSatisfy({ owned[$0.number]?.epoch == $0.epoch }),
      !receipt.isAttempt
    {
      let busy = Set(running.map(\.number))
      let wanted: [GroupSlot] = assignment.slots.filter { $0.release && !busy.contains($0.slot) }
      // If the disks are full, the lease is still renewed. The next extension tries again.
      if !wanted.isEmpty {
        _ = try? await member.commit(wanted.map { GroupProgress(releasing: $0) })
      }
    }
    response.receipt = receipt
  }

  private mutating func commit(_ receipt: WorkReceipt) async throws(OperationError)
    -> (GroupAssignment, Novelty)
  {
    // The leader may keep a commit waiting, for the disk or for a rate limit.
    let session: UInt32 = group?.member(member.id)?.sessionMs ?? .max
    let renewals = member.keepAlive(sessionMs: session, isFresh: false, on: loop.eventLoop)
    defer { renewals.cancel() }
    var owned: [GroupSlot]?
    var results: [WorkResult] = request.results
    for _ in 0..<Self.maxCommits {
      let (commit, stored): (WorkCommit, GroupAssignment?) = try await submit(
        &results, of: receipt, owned: owned)
      guard let answer = stored else {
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
      guard !answer.duplicate, commit.progress.contains(where: \.changesSlot) else {
        return (answer, request.results.isEmpty ? .unknown : .repeated)
      }
      return (answer, owned == nil ? .original : .unknown)
    }
    settle(refusing: WorkCommit.inDoubt)
    return (try await member.heartbeat(), .unknown)
  }

  /// A result fails if the id of one of its outputs conflicts, and the others are committed.
  private func submit(_ results: inout [WorkResult], of receipt: WorkReceipt, owned: [GroupSlot]?)
    async throws(OperationError) -> (WorkCommit, GroupAssignment?)
  {
    while true {
      let commit = WorkCommit(results, receipt, owned: owned, loop.core.validator)
      guard !commit.progress.isEmpty else { return (commit, try await member.heartbeat()) }
      do throws(OperationError) {
        return (commit, try await member.commit(commit.progress, appends: commit.outputs.appends))
      } catch {
        let ids: [String] = commit.outputs.causes(of: error)
        guard case let failed = Set(ids), let first = ids.first else {
          throw await member.namingRecord(in: error, among: results, of: receipt)
        }
        for place in results.indices where failed.contains(results[place].id) {
          results[place].failure = .invalidOutput(
            results[place].id == first ? error.message : "another record has the id of an output")
        }
      }
    }
  }

  private mutating func search(_ assignment: GroupAssignment, idle: IdleSlots)
    async throws(OperationError)
  {
    let renewals = member.keepAlive(
      sessionMs: assignment.sessionMs, isFresh: true, on: loop.eventLoop)
    defer { renewals.cancel() }
    var search = WorkSearch(request, member, assignment, idle: idle, on: loop, address: address)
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
    try await loop.core.runner.catchUp()
    // Two workers of one name would replace each other for ever, and their records would be blamed.
    // A late copy of this worker's own first request may have joined again.
    if let namesake, request.instance.isEmpty || namesake.instance != request.instanceNumber {
      throw OperationError(
        reason: .fenced,
        "another worker has begun with the name \"\(request.worker)\", and has replaced this one: give each a name of its own"
      )
    }
    settle(refusing: WorkCommit.inDoubt)
    response.notes.append(WorkNotes.expired)
  }

  /// As far as this server knows.
  private var group: ConsumerGroup? { loop.core.runner.logs.groups[request.group] }

  /// The caller's member with the worker's name.
  private var namesake: GroupMemberState? {
    group?.members.first {
      $0.givenName == request.worker && $0.subject.isExactly(member.caller.subject)
    }
  }

  private func isOtherInstance(_ member: GroupMemberState) -> Bool {
    !request.instance.isEmpty && ![0, request.instanceNumber].contains(member.instance)
  }

  private mutating func settle(refusing reason: String) {
    if !isSettled {
      (response.notAccepted, isSettled) = (request.results.map { ($0.id, reason) }, true)
    }
  }
}
