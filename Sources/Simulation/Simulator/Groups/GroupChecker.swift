import ClusterProtocol
import CommitLog
import GroupCoordinator
import Replication
import LogState

/// Follows the committed entries and their records, and checks the guarantees of a consumer group: only a slot's owner
/// commits, each key is handled in order, each order has one output, and none is skipped. A redriven letter gets one more output.
struct GroupChecker {
  struct Entry {
    let changes: LogChanges
    let parts: [PartHeader]
  }

  struct PlacedOrder {
    let order: Order
    let position: UInt64
  }

  private let job: GroupJob
  /// The last entry that was checked.
  private(set) var index: UInt64 = 0
  private(set) var group = ReplayedGroup()
  /// By slot, in the order of their commits.
  private(set) var orders: [[PlacedOrder]]
  /// Those of them that still need an output.
  private(set) var open: [[PlacedOrder]]
  private(set) var letters: LetterChecker = LetterChecker()
  /// By slot, the redriven letters that still need an output. Positions are places in the queue.
  private(set) var redriven: [[PlacedOrder]]
  /// The offsets of the job's logs.
  private(set) var offsets: [String: Range<UInt64>] = [:]
  private(set) var breach: String?
  private var names: [UInt64: String] = [:]
  /// Orders that a reset has gone back to after their deletion. A lagging server may still serve them.
  private var optional: Set<Order> = []
  private var stored: Set<Invoice> = []
  /// Invoices that must be in the entries up to the last committed one.
  private var acknowledged: [Invoice] = []
  /// By slot; includes those of abandoned histories.
  private var epochs: [Set<UInt64>]
  /// The epochs in which a worker has announced an attempt at an order, or reported its failure.
  private var attempts: [Order: Set<UInt64>] = [:]

  init(_ job: GroupJob) {
    self.job = job
    orders = Array(repeating: [], count: Int(job.slots))
    open = orders
    redriven = orders
    epochs = Array(repeating: [], count: Int(job.slots))
  }

  var outputs: Int { stored.count }

  mutating func fail(_ what: String) { breach = breach ?? "group, entry \(index): \(what)" }

  mutating func noteSent(_ steps: [SlotStep]) {
    for step in steps {
      guard let record = step.record else { continue }
      attempts[Order(log: record.log, offset: record.offset), default: []].insert(step.epoch)
    }
  }

  mutating func noteAcknowledged(_ invoices: [Invoice]) { acknowledged += invoices }

  /// The cluster has gone back to the time of `saved`. No member of that time, or of a later one, may commit again.
  mutating func goBack(to saved: GroupChecker) {
    let kept = (epochs, breach)
    self = saved
    (epochs, breach) = kept
    group.endSessions()
  }

  /// Checks the entries up to the last committed one. Stops early at records that `read` cannot get at the moment.
  mutating func follow(
    through last: UInt64, entry: (UInt64) -> Entry, read: (Range<UInt64>, String) -> [Record]?
  ) {
    while index < last, breach == nil {
      let next = entry(index + 1)
      var outputs: [Record] = []
      for part in next.parts {
        guard let name = names[part.log], !job.sources.contains(name) else { continue }
        guard let records = read(part.baseOffset..<part.endOffset, name) else { return }
        outputs += records
      }
      index += 1
      for change in next.changes.changes { apply(change) }
      add(next.parts)
      check(outputs, with: next.changes.groups.filter { $0.name == GroupJob.name })
    }
    for invoice in exchange(&acknowledged, with: []) where !stored.contains(invoice) {
      fail("the output of \(invoice.order) is acknowledged, but not committed")
    }
  }

  func slot(of order: Order) -> Int { Int(CRC32C.checksum([order.key]) % job.slots) }

  private func isDeleted(_ order: Order) -> Bool {
    offsets[order.log]?.contains(order.offset) != true
  }

  private mutating func apply(_ change: LogChange) {
    if GroupJob.owns(change.name) {
      (names[change.log], offsets[change.name]) = (change.name, 0..<0)
    }
    guard let name = names[change.log], let start = change.start?.offset else { return }
    offsets[name] = offsets[name]?.clamped(to: start..<UInt64.max)
    if let lost = open.joined().first(where: { isDeleted($0.order) }) {
      fail("retention deletes \(lost.order), which the group holds")
    }
  }

  private mutating func add(_ parts: [PartHeader]) {
    var before: UInt32 = 0
    for part in parts {
      defer { before += UInt32(part.recordCount) }
      guard let name = names[part.log] else { continue }
      offsets[name] = (offsets[name]?.lowerBound ?? 0)..<part.endOffset
      guard job.sources.contains(name) else { continue }
      for (record, offset) in zip(before..., part.baseOffset..<part.endOffset) {
        let placed = PlacedOrder(
          order: Order(log: name, offset: offset),
          position: job.hasPrefix ? GroupPosition.of(index: index, record: record) : offset)
        orders[slot(of: placed.order)].append(placed)
        open[slot(of: placed.order)].append(placed)
      }
    }
  }

  private mutating func check(_ records: [Record], with changes: [GroupChange]) {
    guard !records.isEmpty || !changes.isEmpty else { return }
    let outputs = records.compactMap(Invoice.init)
    if outputs.count != records.count { fail("an output that no worker has made") }
    // A dead letter is the last order that a commit passes in its slot.
    let handled = (outputs.filter { $0.member != 0 } + outputs.filter { $0.member == 0 }).compactMap
    { take($0) }
    for change in changes { apply(change) }
    let written: [LetterChecker.Letter] = zip(outputs, records).filter { $0.0.member == 0 }
      .map { LetterChecker.Letter(order: $0.order, offset: $1.offset) }
    follow(written, changes.first?.letters ?? LetterChange())
    for placed in handled where placed.position >= group.slots[slot(of: placed.order)].position {
      fail("the output of \(placed.order) is stored without the progress")
    }
    for (slot, open) in zip(group.slots, open) {
      if let next = open.first, next.position < slot.position {
        fail("skipped: \(next.order) has no output")
      }
    }
  }

  private mutating func follow(_ written: [LetterChecker.Letter], _ change: LetterChange) {
    let known: Int = letters.queue.count
    if let breach = letters.follow(written, change) { fail(breach) }
    for (place, letter) in letters.queue.enumerated().dropFirst(known) {
      redriven[slot(of: letter.order)].append(
        PlacedOrder(order: letter.order, position: UInt64(place)))
    }
    for (number, slot) in group.slots.enumerated() {
      while let next = redriven[number].first, next.position < slot.redriven {
        if isKept(next) { fail("skipped: the redriven \(next.order) has no output") }
        redriven[number].removeFirst()
      }
    }
  }

  private func isKept(_ letter: PlacedOrder) -> Bool {
    offsets[GroupJob.deadLetters]?.contains(letters.queue[Int(letter.position)].offset) == true
  }

  /// Checks an output against the group as it was before the entry. Returns the order that it completes.
  private mutating func take(_ output: Invoice) -> PlacedOrder? {
    let (order, number) = (output.order, slot(of: output.order))
    let slot = group.slots[number]
    if output.member == 0 {
      let count = attempts[order]?.count ?? 0
      if count < GroupJob.maxAttempts { fail("\(order) is a dead letter after \(count) attempts") }
    } else if (output.member, output.epoch) != (slot.owner, slot.epoch) {
      fail(
        "two owners: member \(output.member) commits slot \(number) in epoch \(output.epoch), "
          + "which member \(slot.owner) has in epoch \(slot.epoch)")
    }
    stored.insert(output)
    if slot.isRedriving {
      if let place = redriven[number].firstIndex(where: {
        $0.order == order && $0.position == output.place
      }) {
        redriven[number].remove(at: place)
      } else {
        fail("not once: the redriven \(order) has a second output")
      }
      return nil
    }
    guard let place = open[number].firstIndex(where: { $0.order == order }) else {
      if optional.remove(order) == nil { fail("not once: \(order) has a second output") }
      return nil
    }
    if let earlier = open[number][..<place].first(where: { $0.order.key == order.key }) {
      fail("out of order: \(order) has its output before \(earlier.order) of the same key")
    }
    return open[number].remove(at: place)
  }

  private mutating func apply(_ change: GroupChange) {
    let before = group.slots
    group.apply(change)
    for (number, (old, new)) in zip(before, group.slots).enumerated() {
      if new.owner != 0, !group.members.contains(new.owner) {
        fail("the owner of slot \(number) is no member")
      }
      if new.owner != 0, group.isPaused, new.owner != old.owner || !new.mustRelease {
        fail("not paused: member \(new.owner) may work on slot \(number)")
      }
      if new.owner != 0, new.isRedriving, !group.takers.contains(new.owner) {
        fail("member \(new.owner) gets redriven letters, which it does not know")
      }
      if new.redriven < old.redriven || new.redriveEnd != old.redriveEnd && new.epoch == old.epoch {
        fail("slot \(number) goes back in the queue, or changes over within an epoch")
      }
      let isReset = change.startedAsOf != 0
      let isSkip = change.skipped != 0 && new.position != old.position
      if new.owner != 0, new.owner != old.owner || new.epoch != old.epoch || isReset || isSkip,
        !epochs[number].insert(new.epoch).inserted
      {
        fail("two owners: slot \(number) has had epoch \(new.epoch) before")
      }
      if isReset {
        let again = orders[number].filter { $0.position >= new.position }
        open[number] = again.filter { !isDeleted($0.order) }
        optional.formUnion(again.map(\.order).filter(isDeleted))
      } else if new.position < old.position {
        fail("out of order: slot \(number) goes back from \(old.position) to \(new.position)")
      } else if isSkip, let next = open[number].first, next.position + 1 == new.position {
        open[number].removeFirst()
      }
    }
  }
}
