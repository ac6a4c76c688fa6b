import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState
import Protobuf

/// What operators do to a group: they change its settings, redrive, reset, skip and delete.
extension GroupChanges {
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
      var update = GroupUpdate($0)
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
    var search = ReplaySearch(from: start, self)
    let outdated = OperationError(GroupRefusal.newLetters, of: name)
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
}
