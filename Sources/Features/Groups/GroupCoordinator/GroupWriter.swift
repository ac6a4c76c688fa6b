import Terms
import ClusterProtocol
import CommitLog
import Mutants
import Replication
import LogState
import Protobuf

/// Checks requests about groups against the log's end, and builds one entry for each that changes something.
struct GroupWriter {
  private var builder: EntryBuilder
  /// With the changes in `builder`.
  private(set) var groups: GroupTable
  private let histories: Histories
  /// Without the changes in `builder`, which creates and deletes no partitions.
  private let logs: LogTable
  private let limits: GroupLimits
  private let kafkaGroups: KafkaGroupTable
  private let defaultStart: UInt64
  private let erasures: Erasures

  /// - Parameter builder: a new one, which continues `state`.
  init(_ builder: EntryBuilder, after state: ReplicatedState, limits: GroupLimits) {
    kafkaGroups = state.kafkaGroups
    (self.builder, groups, histories, self.limits) = (
      builder, state.groups, state.histories, limits
    )
    logs = state.logs
    defaultStart = state.start.offset
    erasures = state.erasures
  }

  var logTime: UInt64 { builder.logTime }

  /// Returns the entries.
  /// - Parameter provingLeadership: adds an empty entry if there is no other. Its commit proves that the answers rest on
  ///   the current state, and not on a deposed leader's.
  mutating func finish(provingLeadership: Bool) -> [PendingEntry] {
    if provingLeadership, builder.entries.isEmpty { _ = builder.place([], with: [], by: "") }
    return builder.entries
  }

  mutating func write(_ request: GroupRequest) throws(GroupRefusal) -> GroupOutcome {
    var outcome = GroupOutcome(member: request.member ?? 0)
    let old = groups[request.name]
    guard kafkaGroups[request.name] == nil else { throw .kafkaGroup }
    let isMember = old?.member(outcome.member)?.belongs(to: request.subject) == true
    if case .leave = request.action, !isMember { return outcome }
    if let id = request.groupID, id != old?.id { throw .notFound }
    var edit = if let old { try edit(old) } else { try create(request) }
    var outputs: GroupOutputs?
    switch request.action {
    case .create(let definition, let ifNotExists):
      guard old == nil || ifNotExists else { throw .exists }
      try check(definition, against: edit.group)
    case .join(let join):
      try check(join.definition, against: edit.group)
      edit.configure(join.definition.settings, by: request.subject)
      outcome.member = edit.add(join, of: request.subject)
      if edit.group.members.count > old?.members.count ?? 0 {
        try admitMember(of: request.subject, to: edit.group)
      }
    case .heartbeat(let member, let busyMs):
      guard isMember else { throw .fenced(nil) }
      guard busyMs <= edit.group.settings.processingLimitMs else {
        edit.lose(member, hangs: true)
        try store(edit, nil, by: "")
        throw .fenced(nil)
      }
    case .hold(let member, let records, let busyMs):
      guard isMember else { throw .fenced(nil) }
      edit.hold(records, by: member, hangs: busyMs > edit.group.settings.processingLimitMs)
    case .announce(let member, let takesRedrives, let isLeaving):
      guard isMember else { throw .fenced(nil) }
      edit.announce(member, takesRedrives: takesRedrives, isLeaving: isLeaving)
    case .setSession(let member, let milliseconds):
      guard isMember else { throw .fenced(nil) }
      edit.setSession(of: member, milliseconds: milliseconds)
    case .commit(var commit):
      withholdLetters(of: &commit, in: edit.group, by: request.subject)
      guard isMember || Mutant.groupIgnoresEpoch.isOn else { throw .fenced(nil) }
      if try edit.commit(commit) { outputs = commit.outputs } else { outcome.isDuplicate = true }
    case .leave(let member): edit.remove(member)
    case .reset(let position, let asOf, let startOffsets, let replayed):
      try admit(startOffsets, of: request.name)
      try edit.reset(to: position, asOf: entry(asOf), offsets: startOffsets)
      if let replayed {
        let plan: LetterPlan = letterPlan(of: edit.group)
        try edit.forget(replayed, within: plan)
      }
    case .skip(let slot, let from, let to, let isRedriving):
      try edit.skip(in: slot, from: from, to: to, isRedriving: isRedriving)
    case .update(let update):
      try check(update.definition, against: edit.group)
      edit.update(update, by: request.subject)
    case .redrive(let redrive): outcome.redriven = try take(redrive, &edit)
    case .delete:
      var change = GroupChange()
      (change.name, change.deletes) = (request.name, true)
      _ = append(change, [], by: request.subject)
      return outcome
    }
    let letters = edit.group.settings.deadLetterLog
    var createsLog = letters == request.definition?.creatableLog && builder.find(letters) == nil
    if createsLog, let refusal = builder.refusalOfNewLog(by: request.subject) {
      guard case .join = request.action, letters == old?.settings.deadLetterLog else {
        throw .log(.log(refusal))
      }
      createsLog = false
    }
    if !edit.letters.isEmpty { outcome.letterSlots = edit.letters.map(\.slot) }
    try store(edit, outputs, by: request.subject)
    if createsLog { builder.createLog(letters, by: request.subject) }
    outcome.group = groups[request.name]
    return outcome
  }

  /// Removes members as lost, and ends the back-off of slots and the attempts at removed records.
  mutating func expire(_ members: [UInt64], resuming slots: [UInt32], in group: ConsumerGroup) {
    guard var edit = try? edit(group) else { return }
    for member in members { edit.lose(member) }
    for slot in slots { edit.resume(slot) }
    for slot in edit.group.slotsAtRemovedRecords(in: logs) { edit.endAttempts(in: slot) }
    // Only records can be refused.
    try? store(edit, nil, by: "")
  }

  /// An earlier leader may have counted from a history that the checkpoint of this server does not name.
  private var number: UInt64 {
    max(histories.number(of: builder.nextIndex), groups.newestGeneration + 1)
  }

  private func entry(_ asOf: UInt64) -> UInt64 { asOf == 0 ? builder.nextIndex - 1 : asOf }

  private func edit(_ group: ConsumerGroup) throws(GroupRefusal) -> GroupEdit {
    var end = GroupPosition.of(index: builder.nextIndex)
    if let id = group.source.log {
      // An earlier request of this write may have found that the log has expired.
      guard let log = builder.find(group.source.patterns[0]), log.id == id else { throw .notFound }
      end = log.end
    }
    var edit = GroupEdit(group, number: number, end: end, time: builder.logTime)
    edit.keepsSuspects = groups.totals.suspects < GroupTable.maxSuspects
    return edit
  }

  private func create(_ request: GroupRequest) throws(GroupRefusal) -> GroupEdit {
    guard let definition = request.definition else { throw .notFound }
    var origin = definition.origin
    (origin.id, origin.subject) = (number, request.subject)
    for name in origin.logs where !name.hasSuffix("*") {
      guard let log = builder.find(name) else { throw .log(.log(.notFound(name))) }
      guard logs[name]?.isQueue != true else { throw .log(.log(.queue(name, .lacks("groups")))) }
      guard origin.logs.count == 1 else { continue }
      // The log that the request means was deleted, and one of the other kind has its name.
      guard logs.isPartitioned(name) == origin.isPartitioned else {
        throw .log(.log(.notFound(name)))
      }
      origin.log = log.id
    }
    try admitGroup(origin)
    try admit(definition.startOffsets, of: request.name)
    var edit = try edit(ConsumerGroup(request.name, origin))
    edit.configure(definition.settings, by: request.subject)
    try edit.reset(
      to: definition.position, asOf: entry(definition.asOf), offsets: definition.startOffsets)
    return edit
  }

  private func check(_ definition: GroupDefinition, against group: ConsumerGroup)
    throws(GroupRefusal)
  {
    let origin = group.source.origin
    guard definition.logs == origin.logs, [0, origin.slots].contains(definition.slots),
      origin.byLog || !definition.isByLog,
      definition.tags.isEmpty || GroupSource(definition.origin).filter == group.source.filter
    else { throw .mismatch(origin) }
  }

  private func admitGroup(_ origin: GroupOrigin) throws(GroupRefusal) {
    guard groups.count < GroupTable.limit else { throw .tooMany(.groups, limit: GroupTable.limit) }
    guard groups.totals.slots + Int(origin.slots) <= GroupTable.maxSlots else {
      throw .tooMany(.slots, limit: GroupTable.maxSlots)
    }
    let limit = limits.groupsPerSubject
    guard limit > 0 else { return }
    let own = groups.count(of: origin.subject) + kafkaGroups.usage.groups[origin.subject]
    guard own < limit else { throw .subjectLimit(origin.subject, .groups, limit: limit) }
  }

  /// Like the limits of `GroupTable`, this one keeps a checkpoint below its maximum size.
  private func admit(_ startOffsets: [UInt64: UInt64], of name: String) throws(GroupRefusal) {
    guard !startOffsets.isEmpty else { return }
    let limit: Int = 100_000
    let total: Int = groups.all.reduce(startOffsets.count) {
      $1.name == name ? $0 : $0 + $1.source.startOffsets.count
    }
    guard total <= limit else { throw .tooMany(.startOffsets, limit: limit) }
  }

  /// - Parameter group: with the new member.
  private func admitMember(of subject: String, to group: ConsumerGroup) throws(GroupRefusal) {
    guard group.members.count <= ConsumerGroup.maxMembers else {
      throw .tooMany(.members, limit: ConsumerGroup.maxMembers)
    }
    guard groups.totals.members < GroupTable.maxMembers else {
      throw .tooMany(.members, limit: GroupTable.maxMembers)
    }
    let limit = limits.membersPerSubject
    guard limit > 0 else { return }
    let own = groups.memberCount(of: subject) + kafkaGroups.usage.members[subject]
    guard own < limit else { throw .subjectLimit(subject, .members, limit: limit) }
  }

  private func letterPlan(of group: ConsumerGroup) -> LetterPlan {
    LetterPlan(group.letters, totalRuns: groups.totals.letterRuns) { id in
      id == 0 ? defaultStart : id > logs.lastID ? 0 : logs[id: id]?.offsets.lowerBound
    }
  }

  private func take(_ redrive: GroupRedrive, _ edit: inout GroupEdit) throws(GroupRefusal) -> UInt64
  {
    var (change, count): (LetterChange, UInt64) = try letterPlan(of: edit.group).taking(
      redrive, in: logs)
    if Mutant.groupRedrivesTwice.isOn { change.removed = [] }
    edit.changeLetters(change)
    return count
  }

  /// Drops the letters that their log would refuse. Their records then block their slots, and the rest of the commit is stored.
  /// Also drops those of records that were removed since the commit was checked: a copy must not outlive an erasure.
  private mutating func withholdLetters(
    of commit: inout GroupCommit, in group: ConsumerGroup, by subject: String
  ) {
    for place in commit.steps.indices {
      guard let record = commit.steps[place].record, let letter = record.letter else { continue }
      let slot: Int = Int(commit.steps[place].slot)
      let isRemoved: Bool =
        slot < group.slots.count
        && group.isRemoved(
          (record.log, record.offset), at: commit.steps[place].to, of: group.slots[slot], in: logs)
      let name: String = letter.log
      let isWritable: Bool
      if let log = builder.existingLog(name == GroupSource.defaultLog ? nil : name) {
        isWritable = log.refusal == nil && !builder.refusesJob(letter.record, in: name)
      } else {
        isWritable = builder.mayCreate(subject, name) && builder.refusalOfNewLog(by: subject) == nil
      }
      if isRemoved || !isWritable { commit.steps[place].record?.letter = nil }
      if letter.record.hasNullValue, let id = logs.id(of: record.log),
        erasures.tombstones(in: id).contains(record.offset)
      {
        commit.steps[place].record?.letter?.dropKey()
      }
    }
  }

  /// Notes the offsets that the edit's letters will get, after the outputs.
  private mutating func noteLetters(
    of edit: inout GroupEdit, in name: String?, after outputs: GroupOutputs?, by subject: String
  ) {
    if let name, builder.existingLog(name) == nil, builder.mayCreate(subject, name),
      builder.refusalOfNewLog(by: subject) == nil
    {
      builder.createLog(name, by: subject)
    }
    // Without the log, the entry is refused.
    guard let log = builder.existingLog(name) else { return }
    var first: UInt64 = log.end
    for request in outputs?.requests.withoutRepeats ?? []
    where builder.find(request.log ?? GroupSource.defaultLog)?.id == log.id {
      first += UInt64(request.records.count)
    }
    let run: LetterRun = LetterRun(log: log.id, offsets: first..<first + UInt64(edit.letters.count))
    edit.changeLetters(letterPlan(of: edit.group).adding(run))
  }

  private mutating func store(
    _ edit: consuming GroupEdit, _ outputs: GroupOutputs?, by subject: String
  ) throws(GroupRefusal) {
    var all = outputs.map { [$0] } ?? []
    if !edit.letters.isEmpty {
      let (letters, log) = (GroupOutputs(areDeadLetters: true), edit.group.settings.deadLetterLog)
      let name: String? = log == GroupSource.defaultLog ? nil : log
      letters.add(edit.letters.map(\.record), log: name)
      // Only the builder knows how many outputs are routed by key to a topic's first partition.
      let goFirst: Bool =
        logs.isPartitioned(log)
        && outputs?.requests.contains { $0.log == name && $0.condition?.expectedOffset != nil }
          != true
      all.insert(letters, at: goFirst ? 0 : all.count)
      noteLetters(of: &edit, in: name, after: goFirst ? nil : outputs, by: subject)
    }
    edit.finish()
    let old = groups[edit.group.name]
    guard outputs != nil || edit.group != old else { return }
    var change: GroupChange = edit.group.change(since: old)
    change.letters = edit.letterChange
    // The size of a request bounds all but letters.
    if !edit.letters.isEmpty {
      let bytes: Int = all.reduce(change.serialized().count) { $0 + $1.batch.maxEntryBytes }
      guard bytes <= FrameHeader.maxBodyBytes else { throw .entryTooLarge(bytes: bytes) }
    }
    if let failure = append(change, all, by: subject) { throw .log(failure) }
  }

  private mutating func append(
    _ change: GroupChange, _ outputs: [GroupOutputs], by subject: String
  ) -> LogFailure? {
    defer { withExtendedLifetime(outputs) {} }
    let failure = builder.place([change], with: outputs.flatMap(\.requests), by: subject)
    if failure == nil { groups.apply(change) }
    return failure
  }
}
