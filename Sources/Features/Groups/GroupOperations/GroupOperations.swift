import ClusterProtocol
import CommitLog
import GroupCoordinator
package import LogOperations
import ReplicaAccess
package import LogAPI
import Replication
import LogState
import Protobuf

extension MethodRouter {
  mutating func addGroups() {
    add(.joinGroup, GroupChanges.join)
    add(.heartbeatGroup, GroupChanges.heartbeat)
    add(.leaveGroup, GroupChanges.leave)
    add(.createGroup, GroupChanges.create)
    add(.updateGroup, GroupChanges.update)
    add(.resetGroup, GroupChanges.reset)
    add(.skipGroupRecord, GroupChanges.skip)
    add(.redriveGroup, GroupChanges.redrive)
    add(.deleteGroup, GroupChanges.delete)
    add(.commitGroup) { call async throws(OperationError) in
      try await GroupChanges.commit(call)
    }
    add(.awaitGroup) { call async throws(OperationError) in try await GroupProgressWait.run(call) }
    add(.readRedriven) { call async throws(OperationError) in
      try await call.core.groups.readRedriven(.init(request: call.request), by: call.caller)
    }
    add(.describeGroup) { call async throws(OperationError) in
      try await call.core.groups.describe(.init(request: call.request), by: call.caller)
    }
    add(.listGroups) { call async throws(OperationError) in
      try await call.core.groups.list(.init(request: call.request), by: call.caller)
    }
  }
}

/// The operations on consumer groups, except for reads of their records. Any thread.
package struct GroupOperations: Sendable {
  /// Default and maximum number of groups in a response.
  private static let groupsPerPage = 100
  /// A description includes no further records after this many bytes.
  private static let maxShownBytes = 2 << 20
  private static let maxScannedForSuspect: Int = 4_096

  let core: LogServiceCore

  /// Renews a member's session. The result waits for news if the request asks for that.
  package func heartbeat(_ serialized: [UInt8], by caller: Requester) async throws(OperationError)
    -> PendingAssignment
  {
    let request = try HeartbeatGroupRequest(request: serialized)
    let answer = try await core.dispatcher.run(.heartbeatGroup, serialized: serialized, by: caller)
    return try PendingAssignment(
      watch: core.groupFeature.assignments, request: request, answer: answer.decoded())
  }

  fileprivate func readRedriven(
    _ request: ReadGroupRequest, by caller: Requester
  ) async throws(OperationError) -> ReadGroupResponse {
    try await core.runner.catchUp()
    guard let group = core.runner.logs.groups[request.group],
      [0, group.id].contains(request.groupID)
    else { throw .noSuchGroup(request.group) }
    try caller.require(group.source.patterns.map { ("consume", $0) }, in: group.name)
    return try await RedriveRead(request, of: group, maxBytes: core.limits.responseBytes)
      .run(on: core, for: caller)
  }

  /// Sees all changes that were acknowledged before the call.
  fileprivate func describe(
    _ request: DescribeGroupRequest, by caller: Requester
  ) async throws(OperationError) -> GroupInfo {
    try await core.runner.catchUp()
    let changes = GroupChanges(core: core, name: request.group, caller: caller)
    var preview: ResetPreview?
    var redrivePreview: RedrivePreview?
    if let start = request.previewReset { preview = try await changes.previewReset(to: start) }
    if let redrive = request.previewRedrive { redrivePreview = try await changes.preview(redrive) }
    guard let group = core.runner.logs.groups[request.group] else {
      let kafka = try await core.kafkaGroups.known()
      guard let group = kafka.groups[request.group] else { throw .noSuchGroup(request.group) }
      return await kafka.details(of: group, for: caller)
    }
    var info = await details(of: group, for: caller)
    info.resetPreview = preview
    info.redrivePreview = redrivePreview
    var bytes = 0
    for slot in group.slots where request.withRecords && slot.attempts > 0 {
      let found = try await core.lookUp(in: group.source, for: caller.subject) {
        (lookup) throws(CommitLogError) in
        try lookup.record(at: slot.workPosition, for: slot, of: group)
      }
      guard let found, caller.permits("consume", found.log) else { continue }
      let size = found.letter(to: "").bytes
      guard bytes == 0 || bytes + size <= Self.maxShownBytes else { break }
      bytes += size
      info.slots[Int(slot.slot)].record = LogAPI.Record(found)
    }
    return info
  }

  /// Without a leader, lists the groups as this server knows them.
  package func list(
    _ request: ListGroupsRequest, by caller: Requester
  ) async throws(OperationError) -> ListGroupsResponse {
    for (field, text) in [("prefix", request.prefix), ("after", request.after)]
    where !KafkaGroupName.isPrefix(text) {
      throw .invalid(field, "a group name has \(ShortName.rule)")
    }
    guard request.log.isEmpty || LogName.isLog(request.log) else {
      throw .invalid("log", "a log name has \(LogName.rule)")
    }
    let log: String? = request.log.isEmpty ? nil : LogName.canonical(request.log)
    if core.runner.status.leader != nil { _ = await core.runner.linearizableEnd() }
    let limit =
      request.limit == 0 ? Self.groupsPerPage : min(Self.groupsPerPage, Int(request.limit))
    var found: [ConsumerGroup] = []
    core.runner.logs.groups.forEach(request.prefix, after: request.after) { group in
      let usesLog: Bool =
        log.map { group.source.contains($0) || group.settings.deadLetterLog == $0 } ?? true
      if usesLog, caller.permits("group", group.name) { found.append(group) }
      return found.count <= limit
    }
    let kafka = try await core.kafkaGroups.known()
    var names = Set(found.map(\.name))
    kafka.groups.forEach(request.prefix, after: request.after) { group in
      guard log == nil else { return false }
      if caller.permits("group", group.name) { names.insert(group.name) }
      return names.count <= found.count + limit
    }
    var response = ListGroupsResponse()
    let deadline: ContinuousClock.Instant = .now + BucketThreads.patience
    for name in names.sorted().prefix(limit) {
      guard !Task.isCancelled else { throw .deadlineExceeded }
      if let group = kafka.groups[name] {
        response.groups.append(await kafka.summary(of: group, for: caller.subject, until: deadline))
      } else if let group = found.first(where: { $0.name == name }) {
        response.groups.append(await summary(of: group, for: caller.subject, until: deadline))
      }
    }
    response.more = names.count > limit
    return response
  }

  /// The first groups as this server knows them, for its metrics.
  package func summaries(limit: Int) async -> [GroupInfo] {
    var all: [GroupInfo] = []
    let deadline: ContinuousClock.Instant = .now + BucketThreads.patience
    for group in core.runner.logs.groups.all.prefix(limit) {
      all.append(await summary(of: group, for: "", until: deadline))
    }
    guard let kafka = try? await core.kafkaGroups.known() else { return all }
    for group in kafka.groups.all.prefix(limit - all.count) {
      all.append(await kafka.summary(of: group, for: "", until: deadline))
    }
    return all
  }

  func details(of group: ConsumerGroup, for caller: Requester) async -> GroupInfo {
    let deadline: ContinuousClock.Instant = .now + BucketThreads.patience
    var info = await summary(of: group, for: caller.subject, until: deadline)
    let owned = Dictionary(group.slots.map { ($0.owner, UInt32(1)) }, uniquingKeysWith: +)
    info.members = group.members.map { state in
      var member = GroupMemberInfo()
      (member.memberID, member.name, member.subject) = (state.id, state.givenName, state.subject)
      member.slots = owned[state.id] ?? 0
      return member
    }
    info.slots = group.slots.map { state in
      var slot = GroupSlotInfo()
      (slot.state, slot.memberID) = (GroupSlot(state), state.owner)
      // Members that stop at the end compare it with the source's.
      slot.state?.position = state.position
      if state.isRedriving { slot.redrivePosition = state.redriven }
      (slot.retryAtUnixNano, slot.rejected) = (state.isPaused ? state.retryAt : 0, state.isRejected)
      guard state.attempts > 0 || slot.retryAtUnixNano != 0,
        let suspect = group.suspects[state.slot]
      else { return slot }
      (slot.log, slot.offset) = (core.explicitName(of: suspect.log), suspect.offset)
      // Errors often quote their record.
      if caller.permits("consume", suspect.log) { slot.error = suspect.error }
      return slot
    }
    if let found = await oldestSuspect(of: group, for: caller.subject, until: deadline) {
      let number: Int = Int(found.slot)
      (info.slots[number].log, info.slots[number].offset) = (
        core.explicitName(of: found.log), found.record.offset
      )
      info.slots[number].suspect = true
    }
    let table: LogTable = core.runner.logs.named
    let held: [UInt64] = table.idsWithOpenRecords.filter { id in
      table.label(of: id).map { group.source.contains($0) && caller.permits("consume", $0.name) }
        ?? false
    }
    if let oldest = core.oldestTransaction(holding: held, in: table), oldest.openMs >= 1_000 {
      info.openTransaction = oldest.id
    }
    info.notes = GroupNotes.notes(on: group, info, logs: table)
    return info
  }

  private func oldestSuspect(
    of group: ConsumerGroup, for subject: String, until deadline: ContinuousClock.Instant
  ) async -> SourceLookup.Found? {
    var ranges: [UInt32: Range<UInt64>] = [:]
    for slot in group.slots where slot.attempts == 0 && slot.workPosition < slot.isolatedUntil {
      ranges[slot.slot] = slot.workPosition..<slot.isolatedUntil
    }
    guard !ranges.isEmpty else { return nil }
    return try? await core.lookUp(in: group.source, for: subject, until: deadline) {
      [ranges] (lookup) throws(CommitLogError) in
      try lookup.first(in: ranges, of: group, limit: Self.maxScannedForSuspect)
    }
  }

  func waitingLetters(of group: ConsumerGroup) -> UInt64 {
    let state: CommittedLogs = core.runner.logs
    return group.letters.live(start: state.start).reduce(0) { sum, run in
      sum + (state.named[id: run.log]?.removed ?? DeletionVector()).keptCount(in: run.offsets)
    }
  }

  private func summary(
    of group: ConsumerGroup, for subject: String, until deadline: ContinuousClock.Instant
  ) async -> GroupInfo {
    var info = GroupInfo()
    (info.name, info.groupID, info.config) = (group.name, group.id, GroupConfig(of: group))
    info.memberCount = UInt32(group.members.count)
    info.blockedSlots = UInt32(group.slots.count { $0.attempts > 0 })
    (info.deadLetters, info.skipped, info.updatedUnixNano) = (
      group.deadLetters, group.skipped, group.updated
    )
    (info.paused, info.failing) = (group.settings.isPaused, group.isFailing)
    info.isolatedSlots = UInt32(group.slots.count(where: \.isIsolated))
    info.deadLettersWaiting = waitingLetters(of: group)
    info.wasSet = group.settings.wasSet
    info.redriving = group.letters.queue.letterCount
    let (lowest, isOneLog) = (group.lowestPosition, group.source.log != nil)
    let found = try? await core.lookUp(in: group.source, for: subject, until: deadline) {
      (lookup) throws(CommitLogError) in
      let lag = try GroupLag(of: group.slots.map(\.position), in: lookup)
      return (backlog: (lag.records, lag.oldest), lost: try lookup.lost(of: group))
    }
    info.endPosition =
      SourceLookup(group.source, on: core, reach: .disk).end
    // Records that this server cannot read must not make the group look done.
    (info.lag, info.oldestWaitingUnixNano) =
      found?.backlog ?? (isOneLog ? max(lowest, info.endPosition) - lowest : 1, 0)
    info.lost = found?.lost ?? 0
    guard info.redriving > 0 else { return info }
    info.lag += info.redriving
    let oldest: UInt64? = try? await core.lookUp(in: group.source, for: subject, until: deadline) {
      (lookup) throws(CommitLogError) -> UInt64 in
      var queue: LetterLookup = LetterLookup(group.letters, from: 0, lookup)
      let letters: [SourceLookup.Found]? = try queue.next(limit: 1)
      return letters?.first?.record.timestamp ?? 0
    }
    let times: [UInt64] = [info.oldestWaitingUnixNano, oldest ?? 0]
    info.oldestWaitingUnixNano = times.filter { $0 > 0 }.min() ?? 0
    return info
  }
}

extension LogServiceCore {
  package var groups: GroupOperations { GroupOperations(core: self) }
}

extension LogAPI.Record {
  init(_ found: SourceLookup.Found) {
    self.init()
    let stored = found.record
    (value, key, offset, term) = (stored.value, stored.key, stored.offset, stored.term)
    (timestampUnixNano, crc32c) = (stored.timestamp, stored.crc32c)
    (hasEmptyKey, hasNullValue) = (stored.hasEmptyKey, stored.hasNullValue)
    headers = stored.headers.map { old in
      var header = Header()
      (header.name, header.value, header.hasNullValue) = (old.name, old.value, old.hasNullValue)
      return header
    }
  }
}
