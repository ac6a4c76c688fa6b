import ClusterProtocol
import CommitLog
import GroupAccess
import LogGroup
import LogState

/// Reads what the coordinator needs from the disk for a commit while records fail.
struct CommitLookup {
  /// The letters of one entry, unless a single one is larger. With the most outputs and errors, the entry stays below 11 MiB.
  private static let maxLetterBytes: Int = 4 << 20
  /// How many records are searched for one that a commit has handled.
  private static let maxScanned: Int = 4_096

  let changes: GroupChanges
  let group: ConsumerGroup

  private var core: LogServiceCore { changes.core }
  private var caller: Requester { changes.caller }

  /// Whether a slot passes a record of its own. Its position also moves past those of other slots.
  func hasSuccess(_ commit: GroupCommit) async -> Bool {
    guard commit.outputs == nil else { return true }
    var passed: [UInt32: Range<UInt64>] = [:]
    for step in commit.steps where step.from < step.to { passed[step.slot] = step.from..<step.to }
    guard !passed.isEmpty else { return false }
    let found: SourceLookup.Found? = try? await core.lookUp(in: group.source, for: caller.subject) {
      [group, passed] (lookup) throws(CommitLogError) in
      try lookup.first(in: passed, of: group, limit: Self.maxScanned)
    }
    return found != nil
  }

  /// Adds the records that have failed or are attempted, and the rights that these need.
  /// - Returns: the steps for a further commit, if the letters do not fit in one entry. All progress stays in this one.
  func addRecords(
    to commit: inout GroupCommit, needing needed: inout [Requester.Right]
  ) async throws(OperationError) -> [SlotStep] {
    var later: [SlotStep] = []
    var bytes: Int = 0
    var verdicts: [String: Bool] = [:]
    let steps: [SlotStep] = commit.steps
    // Any further commit would end an attempt.
    let attempts: [Int] = steps.indices.filter { steps[$0].isAttempt }
    for place in steps.indices.filter({ steps[$0].error != nil }) + attempts {
      guard !Task.isCancelled else { throw .deadlineExceeded }
      var step: SlotStep = steps[place]
      if later.isEmpty {
        guard let found = try await record(of: step, place) else { continue }
        let letter: DeadLetter? = letter(of: found, step, &verdicts)
        if bytes == 0 || bytes + (letter?.bytes ?? 0) <= Self.maxLetterBytes {
          bytes += letter?.bytes ?? 0
          needed.append(("consume", found.log))
          if let letter { needed.append(("produce", letter.log)) }
          commit.steps[place].record = StepRecord(
            log: found.log, offset: found.record.offset, letter: letter)
          continue
        }
      }
      commit.steps[place] = SlotStep(
        slot: step.slot, epoch: step.epoch, from: step.from, to: step.to)
      step.from = step.to
      later.append(step)
    }
    return later
  }

  /// Nil if the step cannot be the record's last attempt, or the record may not be copied.
  /// - Parameter verdicts: whether the records of a log may be copied, as far as that is known.
  private func letter(
    of found: SourceLookup.Found, _ step: SlotStep, _ verdicts: inout [String: Bool]
  ) -> DeadLetter? {
    let settings: GroupSettings = group.settings
    guard !settings.deadLetterLog.isEmpty, step.retryAfterMs == 0 else { return nil }
    var slot: GroupSlotState = group.slots[Int(found.slot)]
    if step.from < step.to { slot.forgetFailures() }
    slot.followsSuccess = true
    if !step.isAttempt { slot.countFailure(settings, at: core.clock()) }
    guard step.isRejected || slot.isExhausted(settings) else { return nil }
    let isPermitted: Bool =
      verdicts[found.log] ?? caller.rules?.permitsLetters(from: found.log, in: group)
      ?? settings.deadLetterSubject.utf8.elementsEqual(caller.subject.utf8)
    verdicts[found.log] = isPermitted
    return isPermitted ? found.letter(to: settings.deadLetterLog) : nil
  }

  /// The record that has failed or is attempted; nil if it has been deleted.
  private func record(of step: SlotStep, _ place: Int) async throws(OperationError)
    -> SourceLookup.Found?
  {
    guard step.slot < group.slots.count else {
      throw OperationError(.noSuchSlot(step.slot, count: group.slots.count), of: group.name)
    }
    var known: ConsumerGroup = group
    var slot: GroupSlotState { known.slots[Int(step.slot)] }
    var end: UInt64 {
      if slot.isRedriving { return slot.redriveEnd }
      return SourceLookup(source: group.source, runner: core.runner, state: core.runner.logs).end
    }
    // A follower can serve a record or an epoch before it is on this server's disk.
    if step.to >= end || step.epoch != slot.epoch { known = try await changes.existing() }
    guard known.id == group.id else { throw .noSuchGroup(group.name) }
    // Only the epoch says whether the position is in the source.
    guard step.epoch == slot.epoch else { throw OperationError(.fenced(slot), of: group.name) }
    let found: SourceLookup.Found? = try await core.lookUp(in: group.source, for: caller.subject) {
      [known, slot] (lookup) throws(CommitLogError) in
      try lookup.record(at: step.to, for: slot, of: known)
    }
    guard step.to < end, found?.slot ?? step.slot == step.slot else {
      throw .invalid(
        "progress[\(place)].to_position",
        "with `error` or `attempt`, it must be the position of a record of slot \(step.slot)")
    }
    return found
  }
}
