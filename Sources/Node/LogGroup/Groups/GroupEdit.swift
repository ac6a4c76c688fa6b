import ClusterProtocol
import CommitLog
import LogState
import Raft

/// The rules by which one entry changes the members and slots of one group. Works on a copy, which a refusal discards.
struct GroupEdit {
  private(set) var group: ConsumerGroup
  /// What the entry appends to the dead-letter log.
  private(set) var letters: [Record] = []
  private let before: ConsumerGroup
  /// For new ids, epochs and generations: no other entry has had this number.
  private let number: UInt64
  /// The position at which the source ends.
  private let end: UInt64
  private var needsBalance = false
  /// Whether the table has room for more `ConsumerGroup.suspects`.
  var keepsSuspects = true
  /// A deliberate bug, set only by the simulator.
  var mutant: RaftMutant?

  private static let deathError = "the worker died or hung while it handled this record"

  init(_ group: ConsumerGroup, number: UInt64, end: UInt64) {
    (self.group, before, self.number, self.end) = (group, group, number, end)
  }

  /// Completes `group`.
  mutating func finish(at time: UInt64) {
    if needsBalance {
      SlotBalance.balance(&group.slots, among: group.members.map(\.id), epoch: number)
    }
    if group.members != before.members { group.generation = number }
    for (new, old) in zip(group.slots, before.slots) {
      if new.position != old.position { group.updated = time }
      if new.assignment != old.assignment { group.generation = number }
    }
  }

  // MARK: Members

  /// Takes the settings that are not left open.
  mutating func configure(_ new: GroupSettings) {
    func merge(_ setting: WritableKeyPath<GroupSettings, UInt32>, default value: UInt32) {
      group.settings[keyPath: setting] =
        [new[keyPath: setting], group.settings[keyPath: setting]].first { $0 != 0 } ?? value
    }
    merge(\.sessionMs, default: 10_000)
    merge(\.processingLimitMs, default: 300_000)
    merge(\.maxAttempts, default: 5)
    merge(\.retryMs, default: 200)
    if !new.deadLetterLog.isEmpty { group.settings.deadLetterLog = new.deadLetterLog }
  }

  /// Returns the new member's id.
  mutating func add(_ join: GroupJoin, of subject: String) -> UInt64 {
    for old in group.members
    where !old.name.isEmpty && old.name == join.memberName && old.belongs(to: subject) {
      lose(old.id)
    }
    var member = GroupMemberState()
    (member.id, member.name, member.subject) = (number, join.memberName, subject)
    (member.sessionMs, member.maxUncommitted) = (group.settings.sessionMs, join.maxUncommitted)
    group.members.append(member)
    needsBalance = true
    return member.id
  }

  mutating func remove(_ member: UInt64) {
    group.members.removeAll { $0.id == member }
    for slot in group.slots where slot.owner == member {
      group.slots[Int(slot.slot)].assign(to: 0, epoch: number)
    }
    needsBalance = true
  }

  /// Removes a member that has died or hangs. One of its records may be the cause.
  mutating func lose(_ id: UInt64) {
    guard let member = group.member(id) else { return }
    let own = group.slots.filter { $0.owner == id && !$0.isPaused && $0.position < end }
    if var slot = own.first(where: \.isAttempting) {
      slot.countFailure()
      slot.held = max(slot.held, 1)
      slot.isolatedUntil = max(slot.isolatedUntil, slot.position + 1)
      group.slots[Int(slot.slot)] = slot
      group.suspects[slot.slot]?.error = Self.deathError
    } else {
      for var slot in own where !slot.isIsolated {
        if slot.held > 0 { slot.isolatedUntil = end }
        slot.held = max(slot.held, member.maxUncommitted, 1)
        if mutant == .groupSkipsOnTakeover { slot.position = end }
        group.slots[Int(slot.slot)] = slot
      }
    }
    remove(id)
  }

  // MARK: Commits

  /// Returns false, and changes nothing, if the commit is stored already.
  mutating func commit(_ commit: GroupCommit) throws(GroupRefusal) -> Bool {
    var (moved, isStored) = (GroupSlotState?.none, true)
    for step in commit.steps {
      let slot = try slot(step.slot)
      guard (slot.owner, slot.epoch) == (commit.member, step.epoch) || mutant == .groupIgnoresEpoch
      else { throw .fenced(slot) }
      guard step.to <= end else { throw .beyondEnd(end) }
      if slot.position != step.from { moved = slot }
      // A stored release or failure has changed the epoch.
      isStored =
        isStored && slot.position == step.to && !step.releases && step.error == nil
        && step.isAttempt == slot.isAttempting
    }
    if let moved {
      if isStored { return mutant == .groupRepeatAppends }
      guard mutant == .groupIgnoresStart else { throw .fenced(moved) }
    }
    for slot in group.slots where slot.isAttempting && slot.owner == commit.member {
      group.slots[Int(slot.slot)].isAttempting = false
    }
    for step in commit.steps { take(step) }
    return true
  }

  private mutating func take(_ step: SlotStep) {
    var slot = group.slots[Int(step.slot)]
    slot.advance(to: step.to, pastRecord: before.slots[Int(step.slot)].isAttempting)
    if step.error != nil || step.isAttempt {
      if let record = step.record { note(step.error, of: record, in: &slot) }
      // The new epoch makes the owner read the slot again, and keeps a repeat from counting twice.
      if !slot.isAttempting { (slot.epoch, needsBalance) = (number, true) }
    }
    if step.releases {
      slot.assign(to: 0, epoch: number)
      needsBalance = true
    }
    group.slots[Int(step.slot)] = slot
  }

  /// Notes a failed attempt or, without an error, the start of one. Passes the record instead if it has had its attempts.
  private mutating func note(_ error: String?, of record: StepRecord, in slot: inout GroupSlotState)
  {
    var suspect = SuspectRecord()
    (suspect.slot, suspect.log, suspect.offset) = (slot.slot, record.log, record.offset)
    suspect.error =
      error ?? (slot.attempts == 0 ? "" : group.suspects[slot.slot]?.error ?? Self.deathError)
    if error != nil { slot.countFailure() }
    guard slot.attempts >= group.settings.maxAttempts, let letter = record.letter,
      letter.log == group.settings.deadLetterLog
    else {
      slot.isAttempting = error == nil
      if keepsSuspects || group.suspects[slot.slot] != nil { group.suspects[slot.slot] = suspect }
      return
    }
    let origin = [
      ("group", group.name), ("log", record.log), ("offset", "\(record.offset)"),
      ("attempts", "\(slot.attempts)"), ("error", suspect.error),
    ].map { Record.Header(name: "distlog-" + $0.0, value: Array($0.1.utf8)) }
    let kept = letter.record.headers.filter { old in !origin.contains { $0.name == old.name } }
    var copy = letter.record
    (copy.headers, copy.timestamp, copy.crc32c) = (kept + origin, 0, 0)
    letters.append(copy)
    group.deadLetters += 1
    slot.advance(to: slot.position + 1, pastRecord: true)
  }

  /// Ends the back-off of a slot.
  mutating func resume(_ slot: UInt32) { group.slots[Int(slot)].isPaused = false }

  // MARK: Operators

  mutating func reset(to position: UInt64, asOf index: UInt64) throws(GroupRefusal) {
    guard position <= end else { throw .beyondEnd(end) }
    let first = group.source.log == nil ? GroupPosition.of(index: 1) : 0
    group.slots = group.slots.map { old in
      var slot = GroupSlotState()
      (slot.slot, slot.position) = (old.slot, max(first, position))
      slot.assign(to: old.owner, epoch: number)
      return slot
    }
    group.startedAsOf = index
    needsBalance = true
  }

  mutating func skip(in place: UInt32, from: UInt64, to: UInt64) throws(GroupRefusal) {
    var slot = try slot(place)
    guard slot.position == from else { throw .slotMoved(position: slot.position) }
    guard to <= end else { throw .beyondEnd(end) }
    slot.advance(to: to, pastRecord: true)
    slot.epoch = number
    group.slots[Int(place)] = slot
    group.skipped += 1
  }

  private func slot(_ number: UInt32) throws(GroupRefusal) -> GroupSlotState {
    guard number < group.slots.count else { throw .noSuchSlot(number, count: group.slots.count) }
    return group.slots[Int(number)]
  }
}

extension GroupSlotState {
  /// What the owner must learn of at once.
  fileprivate var assignment: (UInt64, UInt32, Bool, Bool, Bool) {
    (epoch, attempts, mustRelease, isPaused, isIsolated)
  }

  fileprivate mutating func countFailure() {
    attempts = min(attempts, .max - 1) + 1
    isPaused = true
  }

  /// - Parameter pastRecord: whether the slot certainly passes one of its own records.
  fileprivate mutating func advance(to new: UInt64, pastRecord: Bool) {
    guard new != position else { return }
    (position, attempts, isPaused, isAttempting) = (new, 0, false, false)
    if pastRecord, held > 0 { held -= 1 }
    if held == 0 || position >= isolatedUntil { (held, isolatedUntil) = (0, 0) }
  }
}

extension GroupMemberState {
  /// Subjects are compared by bytes, as the access rules do.
  func belongs(to subject: String) -> Bool { self.subject.utf8.elementsEqual(subject.utf8) }
}
