import ClusterProtocol
import CommitLog
import LogState
import Mutants

/// The rules by which one entry changes the members and slots of one group. Works on a copy, which a refusal discards.
struct GroupEdit {
  private(set) var group: ConsumerGroup
  /// What the entry appends to the dead-letter log.
  private(set) var letters: [(slot: UInt32, record: Record)] = []
  private(set) var letterChange: LetterChange?
  private let before: ConsumerGroup
  /// For new ids, epochs and generations: no other entry has had this number.
  private let number: UInt64
  /// The position at which the source ends.
  private let end: UInt64
  /// The entry's log time.
  private let time: UInt64
  private var needsBalance = false
  /// Whether the entry only moves positions, which members need not learn of.
  private var isPlainCommit: Bool = false
  /// The redriven letters before this place are handled, even if other slots have not passed them.
  private var handledUntil: UInt64 = 0
  /// Whether the table has room for more `ConsumerGroup.suspects`.
  var keepsSuspects = true

  private static let deathError = "the worker died or hung while it handled this record"

  init(_ group: ConsumerGroup, number: UInt64, end: UInt64, time: UInt64) {
    (self.group, before, self.number, self.end, self.time) = (group, group, number, end, time)
  }

  /// Completes `group`.
  mutating func finish() {
    guard !isPlainCommit else { return }
    if needsBalance {
      let isPaused: Bool = group.settings.isPaused && !Mutant.groupIgnoresPause.isOn
      let takers: [UInt64] = isPaused ? [] : group.members.filter { !$0.isLeaving }.map(\.id)
      SlotBalance.balance(&group.slots, among: takers, epoch: number)
    }
    if group.hasRedrive {
      trimQueue()
      SlotRedrive.steer(&group, epoch: number)
    }
    if group.members != before.members || group.settings != before.settings {
      group.generation = number
    }
    for (new, old) in zip(group.slots, before.slots) {
      // Time without an owner is no time of failing.
      if old.owner == 0, new.owner != 0, new.failedAt != 0 {
        group.slots[Int(new.slot)].failedAt = time
      }
      if new.position != old.position { group.updated = time }
      if new.assignment != old.assignment { group.generation = number }
    }
  }

  /// At most once, before `finish`.
  mutating func changeLetters(_ change: LetterChange) {
    letterChange = change
    group.letters.apply(change)
  }

  private mutating func trimQueue() {
    var trim: LetterChange = LetterChange()
    trim.queueStart = max(handledUntil, group.slots.reduce(UInt64.max) { min($0, $1.redriven) })
    guard trim.queueStart > group.letters.places.lowerBound else { return }
    group.letters.apply(trim)
    letterChange = letterChange ?? trim
    letterChange?.queueStart = trim.queueStart
  }

  // MARK: Members

  /// Takes the settings that are not left open.
  mutating func configure(_ new: GroupSettings, by subject: String) {
    func merge(_ setting: WritableKeyPath<GroupSettings, UInt32>, default value: UInt32) {
      group.settings[keyPath: setting] =
        [new[keyPath: setting], group.settings[keyPath: setting]].first { $0 != 0 } ?? value
    }
    merge(\.sessionMs, default: 10_000)
    merge(\.processingLimitMs, default: 300_000)
    merge(\.maxAttempts, default: 0)
    merge(\.retryMs, default: 200)
    // A worker that only repeats the name does not vouch for the log.
    guard !new.deadLetterLog.isEmpty, new.deadLetterLog != group.settings.deadLetterLog else {
      return
    }
    group.settings.deadLetterLog = new.deadLetterLog
    group.settings.deadLetterSubject = subject
  }

  /// Returns the member's id.
  mutating func add(_ join: GroupJoin, of subject: String) -> UInt64 {
    for old in group.members
    where !old.name.isEmpty && old.givenName == join.memberName && old.belongs(to: subject) {
      if join.instance != 0, old.instance == join.instance { return old.id }
      lose(old.id)
    }
    var member = GroupMemberState()
    (member.id, member.name, member.subject) = (number, join.storedName, subject)
    (member.sessionMs, member.maxUncommitted) = (group.settings.sessionMs, join.maxUncommitted)
    if join.sessionMs > 0 { member.sessionMs = join.sessionMs }
    member.takesRedrives = join.takesRedrives
    group.members.append(member)
    needsBalance = true
    return member.id
  }

  mutating func announce(_ member: UInt64, takesRedrives: Bool, isLeaving: Bool) {
    guard let place = group.members.firstIndex(where: { $0.id == member }) else { return }
    if takesRedrives { group.members[place].takesRedrives = true }
    if isLeaving { (group.members[place].isLeaving, needsBalance) = (true, true) }
  }

  mutating func setSession(of member: UInt64, milliseconds: UInt32) {
    guard let place = group.members.firstIndex(where: { $0.id == member }) else { return }
    group.members[place].sessionMs = milliseconds
  }

  /// - Parameter records: how many the member has, by slot.
  mutating func hold(_ records: [UInt32: UInt32], by member: UInt64, hangs: Bool) {
    guard group.member(member)?.reportsHeld == true else { return }
    for slot in group.slots where slot.owner == member && !slot.isIsolated {
      group.slots[Int(slot.slot)].hold(records[slot.slot] ?? 0, hangs: hangs)
    }
  }

  mutating func remove(_ member: UInt64) {
    group.members.removeAll { $0.id == member }
    for slot in group.slots where slot.owner == member {
      group.slots[Int(slot.slot)].assign(to: 0, epoch: number)
    }
    needsBalance = true
  }

  /// Removes a member that has died or hangs. One of its records may be the cause.
  /// - Parameter hangs: whether it has said so. Then a record is certainly the cause.
  mutating func lose(_ id: UInt64, hangs: Bool = false) {
    guard let member = group.member(id) else { return }
    let own = group.slots.filter { $0.owner == id && !$0.isPaused && $0.workPosition < end(of: $0) }
    if var slot = own.first(where: \.isAttempting) {
      if slot.attempts == 0 || slot.isolatedUntil > slot.workPosition + 1 { clearOtherSuspects() }
      slot.countFailure(group.settings, at: time)
      (slot.struckIn, slot.struckEnd) = (0, 0)
      (slot.held, slot.isolatedUntil) = (1, slot.workPosition + 1)
      group.slots[Int(slot.slot)] = slot
      group.suspects[slot.slot]?.error = Self.deathError
    } else {
      for var slot in own where !slot.isIsolated {
        slot.lose(member, hangs: hangs, end: end(of: slot))
        if Mutant.groupSkipsOnTakeover.isOn { slot.position = end }
        group.slots[Int(slot.slot)] = slot
      }
    }
    remove(id)
  }

  /// Ends the search for the record that kills workers. Those that have failed alone stay isolated.
  private mutating func clearOtherSuspects() {
    for var slot in group.slots {
      let stays: Bool = slot.isIsolated && slot.attempts > 0
      (slot.held, slot.isolatedUntil) = stays ? (1, slot.workPosition + 1) : (0, 0)
      group.slots[Int(slot.slot)] = slot
    }
  }

  // MARK: Commits

  /// Returns false, and changes nothing, if the commit is stored already.
  mutating func commit(_ commit: GroupCommit) throws(GroupRefusal) -> Bool {
    var (moved, isStored) = (GroupSlotState?.none, true)
    var isPlain: Bool = !group.hasRedrive
    for step in commit.steps {
      let slot = try slot(step.slot)
      guard (slot.owner, slot.epoch) == (commit.member, step.epoch) || Mutant.groupIgnoresEpoch.isOn
      else { throw .fenced(slot) }
      guard step.to <= end(of: slot) else { throw .beyondEnd(end(of: slot)) }
      if slot.workPosition != step.from { moved = slot }
      if step.releases || step.error != nil || step.isAttempt || slot.hasSuspect || slot.isIsolated
      {
        isPlain = false
      }
      // A stored release or failure has changed the epoch.
      isStored =
        isStored && slot.workPosition == step.to && !step.releases && step.error == nil
        && step.isAttempt == slot.isAttempting
    }
    if let moved {
      if isStored { return Mutant.groupRepeatAppends.isOn }
      guard Mutant.groupIgnoresStart.isOn else { throw .fenced(moved) }
    }
    for slot in group.slots where slot.isAttempting && slot.owner == commit.member {
      group.slots[Int(slot.slot)].isAttempting = false
    }
    noteSuccesses(of: commit)
    if !isPlain, commit.steps.contains(where: endsOutage) {
      for slot in group.slots where slot.suggestsOutage(group.settings) { resume(slot.slot) }
    }
    for step in commit.steps { take(step) }
    handledUntil = commit.queueHead.start
    for slot in commit.queueHead.slots {
      guard group.slots[Int(slot)].redriven > handledUntil else { break }
      handledUntil += 1
    }
    isPlainCommit = isPlain
    return true
  }

  private mutating func noteSuccesses(of commit: GroupCommit) {
    guard group.awaitsSuccess(of: commit.member) else { return }
    let failed: [GroupSlotState] = group.slots.filter { $0.awaitsSuccess(of: commit.member) }
    for step in commit.steps {
      guard let position = step.lastHandled else { continue }
      for slot in failed
      where slot.failedBefore(position, in: before.slots[Int(step.slot)], before.settings) {
        group.slots[Int(slot.slot)].followsSuccess = true
      }
      group.slots[Int(step.slot)].succeededIn = number
    }
  }

  private func endsOutage(_ step: SlotStep) -> Bool {
    step.from < step.to && before.slots[Int(step.slot)].suggestsOutage(before.settings)
  }

  private mutating func take(_ step: SlotStep) {
    var slot = group.slots[Int(step.slot)]
    if step.to != slot.workPosition { group.updated = time }
    slot.advance(to: step.to, pastRecord: before.slots[Int(step.slot)].isAttempting)
    if step.onlyApproaches, !before.slots[Int(step.slot)].isIsolated {
      slot.held = before.slots[Int(step.slot)].held
    }
    if step.error != nil || step.isAttempt {
      if let record = step.record { note(step, of: record, in: &slot) }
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
  private mutating func note(_ step: SlotStep, of record: StepRecord, in slot: inout GroupSlotState)
  {
    let error: String? = step.error
    var suspect = SuspectRecord()
    (suspect.slot, suspect.log, suspect.offset) = (slot.slot, record.log, record.offset)
    suspect.error =
      error ?? (slot.attempts == 0 ? "" : group.suspects[slot.slot]?.error ?? Self.deathError)
    if step.retryAfterMs > 0 {
      slot.retryAt = time + UInt64(step.retryAfterMs) * 1_000_000
      (slot.isPaused, slot.failedAt, slot.isRejected) = (true, 0, false)
    } else if error != nil {
      if group.settings.maxAttempts == 0, slot.struckIn == 0 || slot.followsSuccess {
        (slot.struckIn, slot.struckEnd) = (number, end)
      }
      slot.countFailure(group.settings, at: time)
      slot.isRejected = step.isRejected
    }
    guard step.retryAfterMs == 0, slot.isExhausted(group.settings), let letter = record.letter,
      letter.log == group.settings.deadLetterLog
    else {
      slot.isAttempting = error == nil
      if keepsSuspects || group.suspects[slot.slot] != nil { group.suspects[slot.slot] = suspect }
      return
    }
    let stored: Record = letter.stored(
      group: group.name, of: record, attempts: slot.attempts, error: suspect.error)
    letters.append((slot.slot, stored))
    group.deadLetters += 1
    slot.advance(to: slot.workPosition + 1, pastRecord: true)
  }

  /// Ends the back-off of a slot. `retryAt` stays, so that its owner knows that the record was put off.
  mutating func resume(_ slot: UInt32) { group.slots[Int(slot)].isPaused = false }

  /// For a slot whose failing record is removed. Position and epoch stay, because its owner may be handling the record.
  mutating func endAttempts(in number: UInt32) {
    var slot: GroupSlotState = group.slots[Int(number)]
    slot.forgetFailures()
    if slot.isolatedUntil == slot.workPosition + 1 { (slot.held, slot.isolatedUntil) = (0, 0) }
    group.slots[Int(number)] = slot
  }

  // MARK: Operators

  mutating func update(_ update: GroupUpdate, by subject: String) {
    configure(update.definition.settings, by: subject)
    if !update.definition.settings.deadLetterLog.isEmpty {
      group.settings.deadLetterSubject = subject
    }
    if update.definition.settings.wasSet { group.settings.wasSet = true }
    if update.clearsMaxAttempts { group.settings.maxAttempts = 0 }
    if update.clearsDeadLetterLog {
      (group.settings.deadLetterLog, group.settings.deadLetterSubject) = ("", "")
    }
    guard let isPaused = update.isPaused else { return }
    (group.settings.isPaused, needsBalance) = (isPaused, true)
    for slot in group.slots where !isPaused {
      resume(slot.slot)
      // A pause is no time of failing.
      if before.settings.isPaused { group.slots[Int(slot.slot)].failedAt = 0 }
    }
  }

  mutating func reset(to position: UInt64, asOf index: UInt64, offsets: [UInt64: UInt64])
    throws(GroupRefusal)
  {
    guard position <= end else { throw .beyondEnd(end) }
    let first = group.source.log == nil ? GroupPosition.of(index: 1) : 0
    group.slots = group.slots.map { old in
      var slot = GroupSlotState()
      (slot.slot, slot.position, slot.redriven) = (old.slot, max(first, position), old.redriven)
      slot.assign(to: old.owner, epoch: number)
      return slot
    }
    group.start(asOf: index, offsets: offsets)
    needsBalance = true
  }

  /// Follows `reset`.
  mutating func forget(_ replayed: ReplayedLetters, within plan: LetterPlan) throws(GroupRefusal) {
    guard replayed.total == group.deadLetters else { throw .newLetters }
    guard !replayed.isEmpty else { return }
    let removal: (change: LetterChange, places: [UInt64]) = replayed.removal(from: group)
    try plan.admit(removal.change)
    changeLetters(removal.change)
    for (slot, place) in removal.places.enumerated() { group.slots[slot].redriven = place }
  }

  mutating func skip(in place: UInt32, from: UInt64, to: UInt64, isRedriving: Bool)
    throws(GroupRefusal)
  {
    var slot = try slot(place)
    guard slot.workPosition == from, slot.isRedriving == isRedriving else {
      throw .slotMoved(position: slot.position)
    }
    guard to <= end(of: slot) else { throw .beyondEnd(end(of: slot)) }
    slot.advance(to: to, pastRecord: true)
    slot.epoch = number
    group.slots[Int(place)] = slot
    group.skipped += 1
  }

  private func end(of slot: GroupSlotState) -> UInt64 { slot.isRedriving ? slot.redriveEnd : end }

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

  /// - Parameter pastRecord: whether the slot certainly passes one of its own records.
  fileprivate mutating func advance(to new: UInt64, pastRecord: Bool) {
    guard new != workPosition else { return }
    workPosition = new
    forgetFailures()
    if pastRecord, held > 0 { held -= 1 }
    if held == 0 || new >= isolatedUntil { (held, isolatedUntil) = (0, 0) }
  }
}

extension GroupMemberState {
  /// Subjects are compared by bytes, as the access rules do.
  func belongs(to subject: String) -> Bool { self.subject.utf8.elementsEqual(subject.utf8) }
}
