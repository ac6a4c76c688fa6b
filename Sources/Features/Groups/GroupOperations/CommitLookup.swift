import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogOperations
import ReplicaAccess
import Replication
import LogState

/// Reads what the coordinator needs from the disk for a commit while records fail.
struct CommitLookup {
  /// The letters of one entry, unless a single one is larger. With the most outputs and errors, the entry stays below 11 MiB.
  private static let maxLetterBytes: Int = 4 << 20
  /// How many records are searched for those that a commit has handled.
  private static let maxScanned: Int = 4_096

  let changes: GroupChanges
  let group: ConsumerGroup
  /// Ends the waits for the bucket that a commit can do without.
  let deadline: ContinuousClock.Instant = .now + BucketThreads.patience

  private var core: LogServiceCore { changes.core }
  private var caller: Requester { changes.caller }

  /// Adds which records of their own the slots pass, where that matters. Positions also move past those of other slots.
  func addProgress(to commit: inout GroupCommit) async {
    let awaitsSuccess: Bool = group.awaitsSuccess(of: commit.member)
    // Each includes the position at which its slot stops.
    var ranges: [UInt32: Range<UInt64>] = [:]
    for step in commit.steps
    where step.from < step.to && step.to < UInt64.max && step.slot < group.slots.count {
      let slot: GroupSlotState = group.slots[Int(step.slot)]
      if awaitsSuccess || slot.held > 0 && !slot.isIsolated {
        ranges[step.slot] = step.from..<step.to + 1
      }
    }
    guard !ranges.isEmpty else { return }
    let own: [UInt32: [UInt64]]? = try? await core.lookUp(
      in: group.source, for: caller.subject, until: deadline
    ) {
      [group, ranges] (lookup) throws(CommitLogError) -> [UInt32: [UInt64]] in
      var positions: [UInt32: [UInt64]] = [:]
      _ = try lookup.first(in: ranges, of: group, limit: Self.maxScanned) { found in
        positions[found.slot, default: []].append(found.position)
        return false
      }
      return positions
    }
    for (place, step) in commit.steps.enumerated() {
      guard let positions = own?[step.slot] else { continue }
      commit.steps[place].lastHandled = positions.last { $0 < step.to }
      commit.steps[place].onlyApproaches = positions.first == step.to
    }
  }

  /// Adds the slots of the first redriven letters, so that handled ones leave the queue while another slot is held up.
  func addQueueHead(to commit: inout GroupCommit) async {
    guard !group.letters.queue.isEmpty else { return }
    var places: [UInt64] = group.slots.map(\.redriven)
    var isRedriving: Bool = false
    for step in commit.steps
    where step.slot < places.count && group.slots[Int(step.slot)].isRedriving {
      (places[Int(step.slot)], isRedriving) = (step.to, true)
    }
    guard isRedriving else { return }
    let slots: [UInt32]? = try? await core.lookUp(
      in: group.source, for: caller.subject, until: deadline
    ) {
      [group, places] (lookup) throws(CommitLogError) -> [UInt32] in
      var queue: LetterLookup = LetterLookup(group.letters, from: 0, lookup)
      return try queue.slots(passedBy: places)
    }
    commit.queueHead = (group.letters.places.lowerBound, slots ?? [])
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
    var source: SourceLookup {
      SourceLookup(group.source, on: core, reach: .disk)
    }
    var end: UInt64 { slot.isRedriving ? slot.redriveEnd : source.end }
    let stableEnd: UInt64 = slot.isRedriving ? end : source.stableEnd(from: step.to)
    // A follower can serve a record or an epoch before it is on this server's disk.
    if step.to >= stableEnd || step.epoch != slot.epoch { known = try await changes.existing() }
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
