import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Protobuf

/// One request about a group, on the leader: checks the caller's rights, reads what the coordinator needs from the disk, and
/// submits the command.
struct GroupChanges {
  private static let maxCommitBytes: Int = 4 << 20
  static let maxChosenLetters: Int = 10_000
  static let maxResetTries: Int = 20

  let core: LogServiceCore
  /// A valid name, for which the caller has the action `group`.
  let name: String
  let caller: Requester

  // MARK: Rights

  /// What it takes to create or move a group with this source.
  func needs(toMove source: GroupSource) -> [Requester.Right] {
    source.patterns.map { ("consume", $0) } + needs(toHold: source)
  }

  /// A group is a cursor on each log of its source.
  func needs(toHold source: GroupSource) -> [Requester.Right] {
    needs("cursor", onEachLogOf: source)
  }

  /// Only a rule for a whole prefix matches it with its star, but others may deny some of its logs. Takes time for each
  /// denial, not for each log.
  func needs(_ action: String, onEachLogOf source: GroupSource) -> [Requester.Right] {
    func names(_ prefix: String, limit: Int) -> [String] {
      core.logs(prefix, after: "", limit: limit) { !core.isQueue($0) }.map(\.name)
    }
    var objects = source.patterns
    guard objects.count > source.names.count else { return objects.map { (action, $0) } }
    for denied in caller.rules?.denials(caller.subject, action) ?? names("", limit: .max)
    where source.contains(denied) {
      if denied.hasSuffix("*") {
        objects += names(String(denied.dropLast()), limit: 1)
      } else if core.runner.logs.named.id(of: denied) != nil, !core.isQueue(denied) {
        objects.append(denied)
      }
    }
    return objects.map { (action, $0) }
  }

  // MARK: Sessions

  func heartbeat(_ request: HeartbeatGroupRequest) async throws(OperationError) -> GroupAssignment {
    let group: ConsumerGroup = try await group(of: request.memberID)
    let member: GroupMemberState? = group.member(request.memberID)
    if request.takesRedrives && member?.takesRedrives == false
      || request.leaving && member?.isLeaving == false
    {
      // If the disks are full, the session must still be renewed. The next heartbeat tries again.
      _ = try? await submit(
        .announce(
          member: request.memberID, takesRedrives: request.takesRedrives, isLeaving: request.leaving
        ), by: nil)
    }
    if request.sessionMs > 0, request.sessionMs != member?.sessionMs {
      try checkSession(request.sessionMs)
      _ = try await submit(
        .setSession(member: request.memberID, milliseconds: request.sessionMs), by: nil)
    }
    if !request.heldSlots.isEmpty { try await hold(request, in: group) }
    // Without rights to check, it does not wait behind queued commands while its session runs out.
    return try await assignment(
      submit(.heartbeat(member: request.memberID, busyMs: request.busyMs), by: nil))
  }

  private func hold(_ request: HeartbeatGroupRequest, in group: ConsumerGroup)
    async throws(OperationError)
  {
    if let slot = request.heldSlots.max(), slot >= group.slots.count {
      throw OperationError(.noSuchSlot(slot, count: group.slots.count), of: name)
    }
    var records: [UInt32: UInt32] = [:]
    for slot in request.heldSlots { records[slot, default: 0] += 1 }
    _ = try? await submit(
      .hold(member: request.memberID, records: records, busyMs: request.busyMs), to: group, by: nil)
  }

  private func checkSession(_ milliseconds: UInt32) throws(OperationError) {
    let valid: ClosedRange<UInt32> = GroupDefinition.sessionsMs
    guard valid.contains(milliseconds) else {
      throw .invalid(
        "session_ms", "must be \(valid.lowerBound) to \(valid.upperBound), not \(milliseconds)")
    }
  }

  func leave(_ request: LeaveGroupRequest) async throws(OperationError) -> LeaveGroupResponse {
    if try await isMember(request.memberID, of: find()) {
      _ = try await submit(.leave(member: request.memberID), by: caller.require([], in: name))
    }
    return LeaveGroupResponse()
  }

  // MARK: Creating and joining

  func create(_ request: CreateGroupRequest) async throws(OperationError) -> GroupInfo {
    let existing: ConsumerGroup? = try await find()
    let outcome = try await define(request.config, request.start, existing: existing) {
      .create($0, ifNotExists: request.ifNotExists)
    }
    var result: GroupInfo = try await info(outcome)
    if let existing { result.notes += GroupNotes.notes(on: request, existing: existing) }
    return result
  }

  func join(_ request: JoinGroupRequest) async throws(OperationError) -> GroupAssignment {
    guard request.memberName.isEmpty || ShortName.isValid(request.memberName) else {
      throw .invalid("member_name", "a member name has \(ShortName.rule)")
    }
    guard request.instance == 0 || !request.memberName.isEmpty else {
      throw .invalid("instance", "needs `member_name`")
    }
    if request.sessionMs > 0 { try checkSession(request.sessionMs) }
    let group = try await find()
    guard request.groupID == 0 || request.groupID == group?.id else { throw .noSuchGroup(name) }
    let outcome = try await define(request.config, request.start, existing: group) {
      var join = GroupJoin($0, memberName: request.memberName)
      if request.maxUncommitted > 0 { join.maxUncommitted = request.maxUncommitted }
      if request.reportsHeld { join.maxUncommitted = 0 }
      join.instance = request.instance
      (join.takesRedrives, join.sessionMs) = (request.takesRedrives, request.sessionMs)
      return .join(join)
    }
    return try assignment(outcome)
  }

  /// Submits an action with settings, which creates the group if it does not exist.
  /// - Parameter writesLetters: whether the caller needs the dead-letter log even if it does not name it.
  func define(
    _ config: GroupConfig?, _ start: GroupStart?, existing: ConsumerGroup?,
    writesLetters: Bool = true,
    _ action: (GroupDefinition) -> GroupRequest.Action
  ) async throws(OperationError) -> GroupOutcome {
    var definition = try GroupDefinition(config ?? GroupConfig(), existing: existing)
    let logs = core.runner.logs.named
    definition.isPartitioned = definition.logs.count == 1 && logs.isPartitioned(definition.logs[0])
    var origin = definition.origin
    origin.log = logs.id(of: origin.logs[0]) ?? 0
    let source = GroupSource(origin)
    let named: String = definition.settings.deadLetterLog
    let kept: String = writesLetters ? existing?.settings.deadLetterLog ?? "" : ""
    let letters = [named, kept].first { !$0.isEmpty }
    var needed = needs(toMove: source) + (letters.map { [("produce", $0)] } ?? [])
    // Other members copy records there, which this caller may then read.
    if !named.isEmpty { needed += needs("consume", onEachLogOf: source) }
    try caller.require(needed, in: name)
    func isMissing(_ log: String) -> Bool { logs.id(of: log) == nil }
    if let letters, isMissing(letters) {
      if !LogName.isReserved(letters), caller.permits("create", letters) {
        definition.creatableLog = letters
        needed.append(("create", letters))
      } else if letters != kept {
        // If the group's own log was deleted, members still join: only records that are given up need it.
        throw .noSuchLog(letters, field: "config.dead_letter_log")
      }
    }
    if existing == nil {
      if let log = source.names.sorted().first(where: isMissing) {
        throw .noSuchLog(log, field: "config.logs")
      }
      let found: SourceStart = try await SourceStart(start, in: source, self)
      (definition.position, definition.asOf) = (found.position, found.asOf)
      definition.startOffsets = found.offsets
    }
    return try await submit(action(definition), to: existing, by: caller.require(needed, in: name))
  }

  // MARK: Commits

  /// A follower forwards the request's bytes, and only the leader parses them.
  static func commit(_ call: MethodCall) async throws(OperationError) -> GroupAssignment {
    guard call.request.count <= maxCommitBytes else {
      throw .invalid("appends", "\(call.request.count) bytes, the limit is \(maxCommitBytes)")
    }
    return try await GroupChanges(call).commit(
      call.request.withUnsafeBytes { message in
        Result { () throws(OperationError) in try ParsedCommit(message, call.core.validator) }
      }.get())
  }

  private func commit(_ parsed: ParsedCommit) async throws(OperationError) -> GroupAssignment {
    var commit = parsed.commit
    let group = try await group(of: commit.member)
    let needed = needs(toMove: group.source) + parsed.logs.map { ("produce", $0) }
    let rights = try caller.require(needed, in: name)
    let lookup: CommitLookup = CommitLookup(changes: self, group: group)
    await lookup.addProgress(to: &commit)
    await lookup.addQueueHead(to: &commit)
    guard commit.steps.contains(where: { $0.error != nil || $0.isAttempt }) else {
      return try await assignment(submit(commit, to: group, by: rights))
    }
    var outcome: GroupOutcome = try await submitPart(of: &commit, to: group, needing: needed)
    // An error would say that nothing is stored. The records of a refused part are handled again.
    while !commit.steps.isEmpty, let newer = outcome.group,
      var next = try? await submitPart(of: &commit, to: newer, needing: needed)
    {
      next.letterSlots = outcome.letterSlots + next.letterSlots
      outcome = next
    }
    return try assignment(outcome)
  }

  /// Submits as much as fits in one entry, and leaves the rest in `commit`.
  private func submitPart(
    of commit: inout GroupCommit, to group: ConsumerGroup, needing needed: [Requester.Right]
  ) async throws(OperationError) -> GroupOutcome {
    var (part, needed): (GroupCommit, [Requester.Right]) = (commit, needed)
    let later: [SlotStep] = try await CommitLookup(changes: self, group: group)
      .addRecords(to: &part, needing: &needed)
    commit = GroupCommit(member: commit.member, steps: later)
    return try await submit(part, to: group, by: caller.require(needed, in: name))
  }

  /// Submits a commit with the verdicts on the ids of its outputs.
  func submit(_ given: GroupCommit, to group: ConsumerGroup, by rights: CallRights)
    async throws(OperationError) -> GroupOutcome
  {
    var commit: GroupCommit = given
    let check = OutputCheck(on: core, for: caller.subject)
    while true {
      let conflicts: [OutputSearch.Conflict] = try await check.search(&commit.outputs)
      if let first = conflicts.first { throw OperationError(first, others: conflicts.dropFirst()) }
      let outcome: CommandOutcome = try await request(.commit(commit), to: group, by: rights)
      guard case .log(let failure)? = outcome.answer(as: GroupRefusal.self), failure.asksForSearch
      else { return try result(of: outcome, mayBeRepeated: true) }
      try await check.prepareRepeat()
    }
  }

  // MARK: The coordinator

  /// The group with all acknowledged changes, which a new or deposed leader may not have applied.
  func find() async throws(OperationError) -> ConsumerGroup? {
    try await core.runner.catchUp()
    return core.runner.logs.groups[name]
  }

  func existing() async throws(OperationError) -> ConsumerGroup {
    if let group = try await find() { return group }
    let isKafka = try await core.kafkaGroups.known().groups[name] != nil
    throw OperationError(isKafka ? .kafkaGroup : .notFound, of: name)
  }

  /// The coordinator checks this, too. But its refusals cost an entry, which a caller who may only look must not cause.
  private func isMember(_ id: UInt64, of group: ConsumerGroup?) -> Bool {
    group?.member(id)?.subject.isExactly(caller.subject) == true
  }

  func group(of member: UInt64) async throws(OperationError) -> ConsumerGroup {
    if let group = core.runner.logs.groups[name], isMember(member, of: group) { return group }
    let group = try await existing()
    guard isMember(member, of: group) else { throw OperationError(.fenced(nil), of: name) }
    return group
  }

  /// - Parameter group: the one for whose source the rights were checked.
  func submit(
    _ action: GroupRequest.Action, to group: ConsumerGroup? = nil, by rights: CallRights?
  ) async throws(OperationError) -> GroupOutcome {
    try result(
      of: await request(action, to: group, by: rights), mayBeRepeated: action.mayBeRepeated)
  }

  func request(
    _ action: GroupRequest.Action, to group: ConsumerGroup?, by rights: CallRights?
  )
    async throws(OperationError) -> CommandOutcome
  {
    let request = GroupRequest(name, subject: caller.subject, action, groupID: group?.id)
    if let bytes = action.limitedBytes(in: group) {
      await core.groupFeature.rate.wait(caller.subject)
      // If calls counted that end while they wait, each repeat would lengthen the wait.
      guard !Task.isCancelled else { throw .deadlineExceeded }
      core.groupFeature.rate.count(caller.subject, textBytes: name.utf8.count + bytes, entry: nil)
    }
    return await core.runner.request(.group(request), by: rights)
  }

  func result(of outcome: CommandOutcome, mayBeRepeated: Bool) throws(OperationError)
    -> GroupOutcome
  {
    if let result = outcome.answer(as: GroupOutcome.self) { return result }
    if let refusal = outcome.answer(as: GroupRefusal.self) {
      throw OperationError(refusal, of: name)
    }
    throw OperationError(
      core.runner.failure(of: outcome) ?? .noLeader, isIdempotent: mayBeRepeated)
  }

  private func assignment(_ outcome: GroupOutcome) throws(OperationError) -> GroupAssignment {
    guard let group = outcome.group else { throw .noSuchGroup(name) }
    var assignment = GroupAssignment(
      of: outcome.member, in: group, featureLevel: core.runner.log.engine.featureLevel)
    (assignment.duplicate, assignment.deadLetterSlots) = (outcome.isDuplicate, outcome.letterSlots)
    return assignment
  }

  func info(_ outcome: GroupOutcome) async throws(OperationError) -> GroupInfo {
    guard let group = outcome.group else { throw .noSuchGroup(name) }
    return await core.groups.details(of: group, for: caller)
  }
}

extension GroupChanges: MethodTarget {
  init(_ call: MethodCall) throws(OperationError) {
    try call.requireLeader()
    self.init(core: call.core, name: call.name, caller: call.caller)
  }
}

extension GroupRequest.Action {
  /// About what the action adds to the log, if the rate of that is limited: it needs no right to produce.
  fileprivate func limitedBytes(in group: ConsumerGroup?) -> Int? {
    func bytes(ofSlots count: Int) -> Int { max(512, 10 * count) }
    let slots = group?.slots.count
    return switch self {
    case .heartbeat, .announce, .leave, .delete: nil
    case .commit(let commit):
      commit.outputs == nil ? commit.steps.reduce(0) { $0 + 4 + ($1.error?.utf8.count ?? 0) } : nil
    case .create(let definition, _): bytes(ofSlots: slots == nil ? Int(definition.origin.slots) : 0)
    case .join(let join):
      bytes(
        ofSlots: (slots ?? Int(join.definition.origin.slots)) / max(1, group?.members.count ?? 0))
    case .reset, .update, .redrive: bytes(ofSlots: slots ?? 0)
    case .skip, .setSession: bytes(ofSlots: 1)
    case .hold(_, let records, _): bytes(ofSlots: records.count)
    }
  }

  fileprivate var mayBeRepeated: Bool {
    switch self {
    case .join, .heartbeat, .announce, .setSession, .hold, .commit, .leave, .skip, .update: true
    case .create(_, let ifNotExists): ifNotExists
    case .reset, .redrive, .delete: false
    }
  }
}
