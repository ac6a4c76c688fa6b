import ClusterProtocol
import CommitLog
import GroupCoordinator
import Replication
import LogState
import Raft

/// The process of a group's member. It is less careful than the libraries, since the servers alone must keep the guarantees:
/// it works on after its session, and at times sends a commit without knowing the outcome of the one before.
struct GroupWorker {
  struct Call {
    let action: GroupRequest.Action
    /// The caller's id; 0 for a join.
    let member: UInt64
    /// Counts the worker's commits; 0 for other calls.
    var number = 0
    var invoices: [Invoice] = []
  }

  /// Returns a slot's next orders, and the position up to which it has looked; nil if the server is unavailable.
  typealias Read = (_ slot: GroupSlotState, _ from: UInt64, _ limit: Int) -> (
    orders: [GroupChecker.PlacedOrder], end: UInt64
  )?

  private struct Slot {
    var known: GroupSlotState
    /// Includes the commits that are not answered yet.
    var position: UInt64
    /// After a failure or a release, until the next epoch.
    var isStopped = false
    var hasAnnouncedAttempt = false
  }

  private static let heartbeatInterval: UInt64 = 100_000_000
  private static let joinTimeout: UInt64 = 400_000_000
  private static let commitTimeout: UInt64 = 120_000_000

  let name: String
  private(set) var isDead = false
  private let job: GroupJob
  private var random: SeededRandom
  private var member: UInt64 = 0
  private var generation: UInt64 = 0
  private var slots: [Slot] = []
  private var commits = 0
  private var unanswered: (call: Call, timeout: UInt64)?
  /// Whether the positions include a commit whose outcome the worker has not waited for.
  private var isInDoubt = false
  private var nextContact: UInt64 = 0

  init(_ name: String, _ job: GroupJob, random: SeededRandom) {
    (self.name, self.job, self.random) = (name, job, random)
  }

  var leave: Call { Call(action: .leave(member: member), member: member) }

  /// The heartbeat of a worker whose handler has passed the processing limit.
  var overdueHeartbeat: Call {
    Call(action: .heartbeat(member: member, busyMs: .max), member: member)
  }

  /// The next commit, and a heartbeat or a join, as far as they are due.
  mutating func act(at now: UInt64, read: Read) -> [Call] {
    let calls = [commit(at: now, read), contact(at: now)]
    return isDead ? [] : calls.compactMap { $0 }
  }

  mutating func answered(_ call: Call, _ outcome: CommandOutcome) {
    guard call.member == member else { return }
    let isAwaited = call.number == unanswered?.call.number
    if let answer = outcome.answer(as: GroupOutcome.self) {
      if member == 0 { (member, generation, nextContact) = (answer.member, 0, 0) }
      if isAwaited { unanswered = nil }
      if isAwaited, isInDoubt { dropWork() }
      if let group = answer.group { adopt(group) }
    }
    switch outcome.answer(as: GroupRefusal.self) {
    case .fenced(nil)?, .notFound?:
      member = 0
      dropWork()
    case .fenced? where isAwaited: dropWork()
    default: break
    }
  }

  private mutating func dropWork() {
    (slots, unanswered, isInDoubt, nextContact) = ([], nil, false, 0)
  }

  private mutating func adopt(_ group: ConsumerGroup) {
    guard group.generation >= generation else { return }
    generation = group.generation
    slots = group.slots.filter { $0.owner == member }.map { new in
      var slot = slots.first { ($0.known.slot, $0.known.epoch) == (new.slot, new.epoch) }
      slot?.known = new
      return slot ?? Slot(known: new, position: new.workPosition)
    }
  }

  private mutating func contact(at now: UInt64) -> Call? {
    guard now >= nextContact else { return nil }
    nextContact = now + (member == 0 ? Self.joinTimeout : Self.heartbeatInterval)
    guard member == 0 else {
      if random.oneIn(8) {
        return Call(
          action: .announce(member: member, takesRedrives: true, isLeaving: false), member: member)
      }
      return Call(action: .heartbeat(member: member, busyMs: 0), member: member)
    }
    var join = GroupJoin(job.definition, memberName: name)
    join.maxUncommitted = UInt32(GroupJob.batch)
    join.takesRedrives = !random.oneIn(3)
    return Call(action: .join(join), member: 0)
  }

  private mutating func commit(at now: UInt64, _ read: Read) -> Call? {
    guard now >= unanswered?.timeout ?? 0 else { return nil }
    let new = unanswered == nil || random.oneIn(3) ? work(read) : nil
    if new != nil, unanswered != nil { isInDoubt = true }
    unanswered = (new ?? unanswered?.call).map { ($0, now + Self.commitTimeout) }
    return unanswered?.call
  }

  /// Handles the next orders: one of an isolated slot, or else some of each slot.
  private mutating func work(_ read: Read) -> Call? {
    let ready = slots.indices.filter { !slots[$0].isStopped && !slots[$0].known.isPaused }
    let alone =
      ready.first { slots[$0].hasAnnouncedAttempt } ?? ready.first { slots[$0].known.isIsolated }
    let places = alone.map { [$0] } ?? ready
    var invoices: [Invoice] = []
    let steps = places.map { handle(slots[$0], read, &invoices) }
    // An empty range of several logs grows with every entry, also with the commit of that range.
    let isUrgent: Bool = alone != nil || places.contains { slots[$0].known.isRedriving }
    let isWorthIt = steps.contains {
      $0.releases || $0.record != nil || $0.to > $0.from && (isUrgent || random.oneIn(20))
    }
    guard isWorthIt || !invoices.isEmpty else { return nil }
    for (place, step) in zip(places, steps) {
      slots[place].position = step.to
      slots[place].isStopped = step.releases || step.error != nil
      slots[place].hasAnnouncedAttempt = step.isAttempt
    }
    let outputs = invoices.isEmpty ? nil : GroupOutputs()
    outputs?.add(invoices.map(\.record), log: GroupJob.invoices)
    commits += 1
    return Call(
      action: .commit(GroupCommit(member: member, steps: steps, outputs: outputs)), member: member,
      number: commits, invoices: invoices)
  }

  private mutating func handle(_ slot: Slot, _ read: Read, _ invoices: inout [Invoice]) -> SlotStep
  {
    let known = slot.known
    var step = SlotStep(
      slot: known.slot, epoch: known.epoch, from: slot.position, to: slot.position)
    step.releases = known.mustRelease
    guard !step.releases || !known.isIsolated,
      let found = read(known, slot.position, known.isIsolated ? 1 : GroupJob.batch)
    else { return step }
    step.to = found.end
    for placed in found.orders {
      let order = placed.order
      step.isAttempt = known.isIsolated && !slot.hasAnnouncedAttempt
      if step.isAttempt
        || order.fails(
          after: placed.position == known.workPosition ? known.attempts : 0,
          isRedriven: known.isRedriving)
      {
        (step.to, step.error) = (placed.position, step.isAttempt ? nil : "invalid order")
        let copy: Record = Invoice(order: order, member: 0, epoch: 0, place: placed.position).record
        step.record = StepRecord(
          log: order.log, offset: order.offset, letter: DeadLetter(copy, to: GroupJob.deadLetters))
        break
      }
      if order.killsWorker, !known.isRedriving { isDead = true }
      invoices.append(
        Invoice(order: order, member: member, epoch: known.epoch, place: placed.position))
    }
    return step
  }
}
