import LogOperations
import ReplicaAccess
import LogAPI
import Replication
import LogState
import NIOCore

/// Finds a worker's next batch. Meanwhile it releases idle slots, and moves them past the records of others.
struct WorkSearch {
  /// How long a search may go on after the worker's `wait`, through the records of other slots.
  private static let overtime: TimeAmount = .seconds(1)

  private let member: WorkMember
  private let loop: ServiceLoop
  private let address: String
  private let maxRecords: Int
  private let skipsLost: Bool
  private let idle: IdleSlots
  /// The slots that the next request has to prove idle.
  private var unproven: [GroupSlot] = []
  private let deadline: NIODeadline
  private var assignment: GroupAssignment
  /// The generation whose slots are at the end of a closed source.
  private var closedIn: UInt64?
  private(set) var notes: [String] = []

  init(
    _ request: WorkRequest, _ member: WorkMember, _ assignment: GroupAssignment,
    idle: IdleSlots, on loop: ServiceLoop, address: String
  ) {
    (self.member, self.assignment, self.loop, self.address) = (member, assignment, loop, address)
    self.idle = idle
    skipsLost = request.skipsLost
    (maxRecords, deadline) = (request.records, .now() + .milliseconds(Int64(request.waitMs)))
  }

  var emptyReceipt: WorkReceipt {
    var receipt = WorkReceipt(member: member.id, issuedMs: loop.core.clock() / 1_000_000)
    receipt.slots = unproven.map { WorkReceipt.Slot(idle: $0) }
    return receipt
  }

  /// Nil if the time has passed without a record or a loss, or if the next request has to come first.
  mutating func run() async throws(OperationError) -> WorkBatch? {
    // Whether the last read has left nothing to do at once.
    var isIdle: Bool = false
    repeat {
      guard !Task.isCancelled else { throw .deadlineExceeded }
      try await release()
      guard unproven.isEmpty else { return nil }
      let before: [GroupSlot] = assignment.slots
      let (page, slots): (SlotPage, [GroupSlot]) = try await nextPage()
      let isAtEnd: Bool =
        page.isEmpty && slots == readable && page.positions.allSatisfy { $0 >= page.end }
        && !slots.contains { $0.isolated || $0.redriveEnd > 0 }
      defer { isIdle = isAtEnd || assignment.slots == before }
      // An assignment that has come during the read may have taken some of the slots.
      guard isCurrent(slots.map { ($0.slot, $0.epoch) }) else { continue }
      if let loss = page.losses.first, !skipsLost {
        throw OperationError(
          reason: .offsetTruncated,
          "\(WorkNotes.loss(loss)): to go on without them, send \"onLost\": \"skip\", or run `group reset`",
          metadata: [("group", member.group), ("log", loss.log)])
      }
      let batch = WorkBatch(page, of: slots, emptyReceipt)
      if batch.receipt.isAttempt,
        !slots.contains(where: { $0.slot == batch.receipt.slots.first?.number && idle.contains($0) }
        )
      {
        unproven = slots.filter(\.isolated)
        return nil
      }
      notes += page.losses.map(WorkNotes.loss)
      if page.isEmpty {
        try await commit(batch.receipt.slots.map { GroupProgress($0, to: $0.end) })
      } else if try await announce(batch),
        isCurrent(batch.receipt.slots.map { ($0.number, $0.epoch) })
      {
        return batch
      }
    } while .now() < deadline + (isIdle ? .zero : Self.overtime)
    notes += WorkNotes.idle(assignment, isClosed: closedIn == assignment.generation)
    return nil
  }

  private var readable: [GroupSlot] {
    closedIn == assignment.generation ? [] : assignment.slots.filter { !$0.paused && !$0.release }
  }

  /// - Parameter slots: in ascending order.
  private func isCurrent(_ slots: [(number: UInt32, epoch: UInt64)]) -> Bool {
    var owned: ArraySlice<GroupSlot> = assignment.slots[...]
    return slots.allSatisfy { slot in
      owned = owned.drop { $0.slot < slot.number }
      return owned.first?.slot == slot.number && owned.first?.epoch == slot.epoch
    }
  }

  private mutating func release() async throws(OperationError) {
    while case let wanted = assignment.slots.filter(\.release), !wanted.isEmpty {
      guard !Task.isCancelled else { throw .deadlineExceeded }
      var free: [GroupSlot] = wanted.filter(idle.contains)
      if free.isEmpty, try await areDrained(wanted) { free = wanted }
      guard !free.isEmpty else {
        unproven = wanted
        return
      }
      try await commit(free.map { GroupProgress(releasing: $0) })
    }
  }

  /// Whether the slots have no unhandled record, so that the worker cannot have one.
  private mutating func areDrained(_ slots: [GroupSlot]) async throws(OperationError) -> Bool {
    guard slots.allSatisfy({ $0.redriveEnd == 0 }), await loop.core.runner.linearizableEnd() != nil
    else { return false }
    let page: SlotPage = try await read(slots, records: 1, until: .distantPast)
    return page.slots.isEmpty && page.positions.allSatisfy { $0 >= page.end }
  }

  /// Reports the batch to the leader if the worker's death would count against its records. Returns false if that is refused.
  private mutating func announce(_ batch: WorkBatch) async throws(OperationError) -> Bool {
    if !batch.receipt.isAttempt, assignment.slots.contains(where: { $0.lostOwner && !$0.paused }) {
      assignment = try await member.heartbeat(holding: batch.receipt)
    }
    return try await commit(batch.announcement)
  }

  /// Records that may kill workers come first, then redriven letters, then the source.
  private mutating func nextPage() async throws(OperationError) -> (SlotPage, [GroupSlot]) {
    for (isIsolated, isRedriven) in [(true, true), (true, false), (false, true)] {
      let slots: [GroupSlot] = readable.filter {
        $0.isolated == isIsolated && ($0.redriveEnd > 0) == isRedriven
      }
      guard !slots.isEmpty else { continue }
      let page: SlotPage = try await read(
        slots, records: isIsolated ? 1 : maxRecords, until: .distantPast)
      if page.positions != slots.map(\.position) { return (page, slots) }
    }
    let (slots, generation): ([GroupSlot], UInt64) = (
      readable.filter { $0.redriveEnd == 0 }, assignment.generation
    )
    let page: SlotPage = try await read(slots, records: maxRecords, until: deadline)
    if page.isClosed, page.isEmpty { closedIn = generation }
    return (page, slots)
  }

  private mutating func read(_ slots: [GroupSlot], records: Int, until end: NIODeadline)
    async throws(OperationError) -> SlotPage
  {
    var read = ReadGroupRequest()
    (read.group, read.groupID, read.maxRecords) = (
      member.group, assignment.groupID, UInt32(records)
    )
    (read.slots, read.positions) = (slots.map(\.slot), slots.map(\.position))
    read.waitMs = UInt32(clamping: (end - .now()).nanoseconds / 1_000_000)
    if slots.contains(where: { $0.redriveEnd > 0 }) {
      return SlotPage(
        redriven: try await loop.core.dispatcher.run(.readRedriven, read, by: member.caller)
          .decoded())
    }
    let outcome = try await WorkWait(member, assignment, until: end, on: loop, address: address)
      .run(read)
    assignment = outcome.assignment
    return outcome.page ?? SlotPage()
  }

  /// Returns whether the steps are stored. The assignment is current in either case.
  @discardableResult
  private mutating func commit(_ steps: [GroupProgress]) async throws(OperationError) -> Bool {
    guard !steps.isEmpty else { return true }
    guard let answer = try await member.commit(steps) else {
      assignment = try await member.heartbeat()
      return false
    }
    assignment = answer
    if !answer.deadLetterSlots.isEmpty { notes.append(WorkNotes.killerGivenUp) }
    return true
  }
}
