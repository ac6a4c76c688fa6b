internal import LogAPI
internal import NIOCore

/// How far a worker has come in its turn: the outcomes and outputs so far, and the records that its handler has now.
struct TurnProgress: Sendable {
  private(set) var grant: MemberDriver.Grant
  /// The numbers of the records that the handler has: one, or all of the turn.
  private(set) var current: Range<Int>
  /// When it got them.
  private(set) var since: NIODeadline = .now()
  private var report: GroupTurn.Report = .init()
  /// The size of the outputs of the records before `current`.
  private var settled: GroupOutputs.Size = .init()
  /// The state of each slot of the turn, by its number.
  private var states: [GroupSlot]
  /// Whether the handler has marked a record of `current` as done; empty if none.
  private var isDone: [Bool] = []
  private var hasTooManyOutputs: Bool = false

  init(_ grant: MemberDriver.Grant, isBatch: Bool) {
    self.grant = grant
    current = 0..<(isBatch ? grant.turn.indices.count : 1)
    states = Array(repeating: GroupSlot(), count: Int(grant.turn.claims.keys.max() ?? 0) + 1)
    for (number, claim) in grant.turn.claims { states[Int(number)] = claim.state }
  }

  var firstRecord: RecordName? { grant.turn.name(of: current.lowerBound) }

  func work(_ number: Int, of worker: GroupWorker, serial: Int) throws(DistlogError) -> GroupWork {
    let entry: GroupBatch.Entry = grant.turn[number]
    let batch: GroupBatch = grant.turn.batch
    return GroupWork(
      record: try batch.withRecord(entry) { record throws(DistlogError) in try record.copy() },
      log: batch.logs[entry.log], slot: Int(entry.slot), epoch: states[Int(entry.slot)].epoch,
      attempt: attempt(at: entry), worker: worker, serial: serial, number: number)
  }

  private func attempt(at entry: GroupBatch.Entry) -> Int {
    let state: GroupSlot = states[Int(entry.slot)]
    return state.position == entry.position ? Int(state.attempts) + 1 : 1
  }

  /// Counts the current record as handled and goes to the next one, unless the turn must end.
  mutating func advance(interruptions: Int) -> Bool {
    let now: NIODeadline = .now()
    let size: GroupOutputs.Size = report.outputs.size
    guard report.stops.isEmpty, current.upperBound < grant.turn.indices.count, now < grant.deadline,
      size.fits(in: .turn), !hasTooManyOutputs, interruptions == grant.interruptions
    else { return false }
    (current, since, settled) = (current.upperBound..<current.upperBound + 1, now, size)
    if !isDone.isEmpty { isDone.removeAll(keepingCapacity: true) }
    return true
  }

  /// Gives up all of a turn but its current record, if that will be its last. Returns the report of that part.
  mutating func shrink(at now: NIODeadline) -> MemberCore.Event? {
    guard now >= grant.deadline, current.count == 1,
      grant.turn.claims.count > 1 || report.reported < current.lowerBound
    else { return nil }
    let turn: GroupTurn = grant.turn
    let slot: UInt32 = turn[current.lowerBound].slot
    var part: GroupTurn.Report = .init(
      handled: current.lowerBound, keptSlot: slot, outputs: report.outputs)
    report.outputs = part.outputs.split(at: exchange(&settled, with: .init()))
    report.reported = current.lowerBound
    grant.turn.claims = turn.claims.filter { $0.key == slot }
    return .turnEnded(turn, part)
  }

  // MARK: - The handler's calls

  mutating func produce(
    _ record: Record, to log: String, partitioner: Partitioner?, for work: GroupWork
  ) {
    guard !hasTooManyOutputs, report.passes(work.number, in: UInt32(work.slot)) else { return }
    guard !log.isEmpty else { return stop(at: work.number, RecordFailure(DistlogClient.emptyName)) }
    report.outputs.append(
      record, to: log, partitioner: partitioner, slot: UInt32(work.slot), number: work.number,
      cause: RecordName(log: work.log, offset: work.record.offset))
    let limit: GroupOutputs.Size = .record
    let size: GroupOutputs.Size = report.outputs.size
    hasTooManyOutputs =
      !size.fits(in: settled + limit)
      || (size.logs > limit.logs && report.outputs.logCount(since: settled) > limit.logs)
  }

  mutating func markDone(_ number: Int) {
    if isDone.isEmpty { isDone.append(contentsOf: repeatElement(false, count: current.count)) }
    isDone[number - current.lowerBound] = true
  }

  /// Stops a slot at this record, unless it stops there or earlier already.
  mutating func stop(at number: Int, _ failure: RecordFailure?) {
    let slot: UInt32 = grant.turn[number].slot
    guard report.passes(number, in: slot) else { return }
    report.stops[slot] = GroupTurn.Stop(number: number, failure: failure)
  }

  // MARK: - The end

  /// How the handler has left its records.
  enum Ending {
    case returned
    case threw(RecordFailure)
    case timedOut(RecordFailure)
    /// A loop has ended early. The failure applies unless the record is marked as done.
    case left(RecordFailure?)
    /// The records come again, and no attempt is counted.
    case interrupted
  }

  mutating func end(_ ending: Ending) -> (GroupTurn.Report, [GroupMember.Event]) {
    var events: [GroupMember.Event] = []
    if hasTooManyOutputs {
      let limit: GroupOutputs.Size = .record
      isDone = []
      report.outputs.truncate(to: settled)
      events = fail(
        RecordFailure(
          "the outputs of one \(current.count > 1 ? "batch" : "record") exceed \(limit.records) records, \(limit.logs) logs or \(limit.bytes) bytes"
        ), narrowingTo: (current.count + 1) / 2)
    } else {
      switch ending {
      case .returned: break
      case .threw(let failure): events = fail(failure, narrowingTo: (current.count + 1) / 2)
      // Halving would wait for the processing limit at each step.
      case .timedOut(let failure): events = fail(failure, narrowingTo: 1)
      case .left(let failure): stopUnfinished(failure)
      case .interrupted: for number in current { stop(at: number, nil) }
      }
    }
    report.handled = current.upperBound
    report.outputs.remove(from: report.stops)
    for stop in report.stops.values.sorted(by: { $0.number < $1.number }) {
      guard let failure = stop.failure, failure.countsAttempt,
        let name = grant.turn.name(of: stop.number)
      else { continue }
      events.append(
        .recordFailed(
          log: name.log, offset: name.offset, attempt: attempt(at: grant.turn[stop.number]),
          error: failure.text))
    }
    return (report, events)
  }

  /// Only a record that was alone can be blamed.
  private mutating func fail(_ failure: RecordFailure, narrowingTo size: Int) -> [GroupMember.Event]
  {
    if current.count == 1 {
      stop(at: current.lowerBound, failure)
    } else if failure.countsAttempt {
      stopUnfinished(nil)
      report.narrowedSize = size
      return [.batchFailed(count: current.count, error: failure.text)]
    } else {
      stopUnfinished(failure)
    }
    return []
  }

  private mutating func stopUnfinished(_ failure: RecordFailure?) {
    for number in current where isDone.isEmpty || !isDone[number - current.lowerBound] {
      stop(at: number, failure)
    }
  }
}
