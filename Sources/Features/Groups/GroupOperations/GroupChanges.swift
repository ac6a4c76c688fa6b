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
  private static let maxChosenLetters: Int = 10_000
  private static let maxResetTries: Int = 20

  let core: LogServiceCore
  /// A valid name, for which the caller has the action `group`.
  let name: String
  let caller: Requester

  // MARK: Rights

  /// What it takes to create or move a group with this source.
  private func needs(toMove source: GroupSource) -> [Requester.Right] {
    source.patterns.map { ("consume", $0) } + needs(toHold: source)
  }

  /// A group is a cursor on each log of its source.
  private func needs(toHold source: GroupSource) -> [Requester.Right] {
    needs("cursor", onEachLogOf: source)
  }

  /// Only a rule for a whole prefix matches it with its star, but others may deny some of its logs. Takes time for each
  /// denial, not for each log.
  private func needs(_ action: String, onEachLogOf source: GroupSource) -> [Requester.Right] {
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
  private func define(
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
      return try await assignment(submit(.commit(commit), to: group, by: rights))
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
    return try await submit(.commit(part), to: group, by: caller.require(needed, in: name))
  }

  // MARK: Operators

  func update(_ request: UpdateGroupRequest) async throws(OperationError) -> GroupInfo {
    let config: GroupConfig = request.config ?? GroupConfig()
    let conflicts: [(field: String, other: String, exists: Bool)] = [
      ("pause", "resume", request.pause && request.resume),
      ("clear_max_attempts", "max_attempts", request.clearMaxAttempts && config.maxAttempts > 0),
      (
        "clear_dead_letter_log", "dead_letter_log",
        request.clearDeadLetterLog && !config.deadLetterLog.isEmpty
      ),
    ]
    if let conflict = conflicts.first(where: \.exists) {
      throw .invalid(conflict.field, "cannot be combined with `\(conflict.other)`")
    }
    let hasSettings: Bool =
      request.clearMaxAttempts || request.clearDeadLetterLog || !config.serialized().isEmpty
    guard hasSettings || request.pause || request.resume else {
      throw .invalid(
        "config",
        "the request changes nothing. To end a pause, set `resume`; `pause: false` does not")
    }
    let outcome: GroupOutcome = try await define(
      config, nil, existing: existing(), writesLetters: false
    ) {
      var update: GroupUpdate = GroupUpdate($0)
      update.definition.settings.wasSet = hasSettings && core.recordsUpdates
      update.clearsMaxAttempts = request.clearMaxAttempts
      update.clearsDeadLetterLog = request.clearDeadLetterLog
      if request.pause || request.resume { update.isPaused = request.pause }
      return .update(update)
    }
    var result: GroupInfo = try await info(outcome)
    if let group = outcome.group {
      result.notes += GroupNotes.notes(on: request, updated: group, isPaused: result.paused)
    }
    return result
  }

  func redrive(_ request: RedriveGroupRequest) async throws(OperationError) -> RedriveGroupResponse
  {
    let (group, redrive, rights) = try await authorize(request)
    let outcome: GroupOutcome = try await submit(.redrive(redrive), to: group, by: rights)
    var response = RedriveGroupResponse()
    (response.count, response.group) = (outcome.redriven, try await info(outcome))
    return response
  }

  /// Any server can answer this.
  func preview(_ request: RedriveGroupRequest) async throws(OperationError) -> RedrivePreview {
    let (group, redrive, _) = try await authorize(request)
    let state: CommittedLogs = core.runner.logs
    do {
      return RedrivePreview(
        count: try redrive.count(in: group, of: state.groups, state.named, start: state.start))
    } catch {
      throw OperationError(error, of: name)
    }
  }

  private func authorize(_ request: RedriveGroupRequest) async throws(OperationError)
    -> (ConsumerGroup, GroupRedrive, CallRights)
  {
    guard request.all == request.offsets.isEmpty, request.offsets.count <= Self.maxChosenLetters
    else {
      throw .invalid("offsets", "give either `all`, or 1 to \(Self.maxChosenLetters) offsets")
    }
    let group: ConsumerGroup = try await existing()
    let state: CommittedLogs = core.runner.logs
    let current: UInt64? = state.named.id(of: group.settings.deadLetterLog)
    // Letters may also wait in logs that the group had earlier.
    var logs: Set<UInt64> =
      request.all ? Set(group.letters.live(start: state.start).map(\.log)) : []
    if let current { logs.insert(current) }
    let names: [String] = logs.sorted().compactMap { state.named.name(of: $0) }
    let rights: CallRights = try caller.require(
      needs(toMove: group.source) + names.map { ("consume", $0) }, in: name)
    var choice: GroupRedrive.Choice = .all(logs: logs.sorted())
    if let first = request.offsets.first {
      guard let current else { throw OperationError(.notALetter(offset: first), of: name) }
      choice = .offsets(Set(request.offsets), log: current)
    }
    return (group, GroupRedrive(choice, discards: request.discard), rights)
  }

  func delete(_: DeleteGroupRequest) async throws(OperationError) -> DeleteGroupResponse {
    guard let group = try await find() else {
      if try await core.kafkaGroups.deleteIfPresent(name, by: caller) { return .init() }
      throw .noSuchGroup(name)
    }
    _ = try await submit(
      .delete, to: group, by: caller.require(needs(toHold: group.source), in: name))
    return DeleteGroupResponse()
  }

  func reset(_ request: ResetGroupRequest) async throws(OperationError) -> GroupInfo {
    let group = try await existing()
    let rights = try caller.require(needs(toMove: group.source), in: name)
    let start: SourceStart = try await SourceStart(request.start, in: group.source, self)
    var search: ReplaySearch = ReplaySearch(from: start, self)
    let outdated: OperationError = OperationError(GroupRefusal.newLetters, of: name)
    for _ in 0..<Self.maxResetTries {
      let replayed: ReplayedLetters = try await search.letters(
        of: core.runner.logs.groups[name] ?? group)
      do throws(OperationError) {
        let action: GroupRequest.Action = .reset(
          position: start.position, asOf: start.asOf, startOffsets: start.offsets,
          replayed: replayed)
        return try await info(submit(action, to: group, by: rights))
      } catch {
        guard error.reason == outdated.reason else { throw error }
      }
    }
    throw outdated
  }

  /// Any server can answer this.
  func previewReset(to start: GroupStart) async throws(OperationError) -> ResetPreview {
    let group: ConsumerGroup = try await existing()
    try caller.require(needs(toMove: group.source), in: name)
    let target: SourceStart = try await SourceStart(start, in: group.source, self)
    let (preview, end): (ResetPreview, UInt64) = try await core.lookUp(
      in: group.source, for: caller.subject
    ) { (lookup) throws(CommitLogError) -> (ResetPreview, UInt64) in
      (try ResetPreview(moving: group, to: target, in: lookup), lookup.end)
    }
    guard target.position <= end else {
      throw OperationError(GroupRefusal.beyondEnd(end), of: name)
    }
    return preview
  }

  func skip(_ request: SkipGroupRecordRequest) async throws(OperationError) -> GroupInfo {
    let group = try await existing()
    try caller.require(needs(toMove: group.source), in: name)
    guard request.slot < group.slots.count else {
      throw OperationError(.noSuchSlot(request.slot, count: group.slots.count), of: name)
    }
    let slot = group.slots[Int(request.slot)]
    guard slot.position == request.position,
      request.redrivePosition == (slot.isRedriving ? slot.redriven : 0)
    else {
      throw OperationError(.slotMoved(position: slot.position), of: name)
    }
    // If the blocking record has been deleted, the next one is not what the operator means.
    let found = try await core.lookUp(in: group.source, for: caller.subject) {
      (lookup) throws(CommitLogError) in
      if slot.hasSuspect { return try lookup.record(at: slot.workPosition, for: slot, of: group) }
      guard slot.isRedriving else { return try lookup.next(in: slot.slot, from: slot.position) }
      return try lookup.first(
        in: [slot.slot: slot.redriven..<slot.redriveEnd], of: group, limit: SourceLookup.maxScanned)
    }
    guard let found else {
      throw OperationError(
        reason: .nothingToSkip,
        "no record blocks slot \(slot.slot), and it has none among the next \(SourceLookup.maxScanned) of the source"
      )
    }
    let outcome = try await submit(
      .skip(
        slot: slot.slot, from: slot.workPosition, to: found.position + 1,
        isRedriving: slot.isRedriving), to: group,
      by: caller.require(needs(toMove: group.source) + [("cursor", found.log)], in: name))
    return try await info(outcome)
  }

  // MARK: The coordinator

  /// The group with all acknowledged changes, which a new or deposed leader may not have applied.
  private func find() async throws(OperationError) -> ConsumerGroup? {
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

  private func group(of member: UInt64) async throws(OperationError) -> ConsumerGroup {
    if let group = core.runner.logs.groups[name], isMember(member, of: group) { return group }
    let group = try await existing()
    guard isMember(member, of: group) else { throw OperationError(.fenced(nil), of: name) }
    return group
  }

  /// - Parameter group: the one for whose source the rights were checked.
  private func submit(
    _ action: GroupRequest.Action, to group: ConsumerGroup? = nil, by rights: CallRights?
  ) async throws(OperationError) -> GroupOutcome {
    let request = GroupRequest(name, subject: caller.subject, action, groupID: group?.id)
    if let bytes = action.limitedBytes(in: group) {
      await core.groupFeature.rate.wait(caller.subject)
      // If calls counted that end while they wait, each repeat would lengthen the wait.
      guard !Task.isCancelled else { throw .deadlineExceeded }
      core.groupFeature.rate.count(caller.subject, textBytes: name.utf8.count + bytes, entry: nil)
    }
    let outcome = await core.runner.request(.group(request), by: rights)
    if let result = outcome.answer(as: GroupOutcome.self) { return result }
    if let refusal = outcome.answer(as: GroupRefusal.self) {
      throw OperationError(refusal, of: name)
    }
    throw OperationError(
      core.runner.failure(of: outcome) ?? .noLeader, isIdempotent: action.mayBeRepeated)
  }

  private func assignment(_ outcome: GroupOutcome) throws(OperationError) -> GroupAssignment {
    guard let group = outcome.group else { throw .noSuchGroup(name) }
    var assignment = GroupAssignment(
      of: outcome.member, in: group, featureLevel: core.runner.log.engine.featureLevel)
    (assignment.duplicate, assignment.deadLetterSlots) = (outcome.isDuplicate, outcome.letterSlots)
    return assignment
  }

  private func info(_ outcome: GroupOutcome) async throws(OperationError) -> GroupInfo {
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
