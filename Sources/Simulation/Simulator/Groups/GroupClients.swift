import ClusterProtocol
import CommitLog
import GroupCoordinator
import Replication
import LogState
import Raft
import SimulatedDisk

/// All who use the consumer group: its workers, a producer of orders and an operator. `Simulation` and `HistorySimulation`
/// pass their requests to a leader.
struct GroupClients {
  typealias Node = Replica<SimulatedDisk>

  enum Request {
    case append(AppendBatch)
    /// The outcome for a worker goes to `answered`.
    case command(Command, of: WorkerPool.Message? = nil)
  }

  /// Time between two calls of `step`, in nanoseconds.
  static let interval: UInt64 = 10_000_000
  /// After the last fault, the group must complete an order at least this often. One that kills its workers takes four sessions.
  private static let patience = 10 * Plan.second

  private(set) var checker: GroupChecker
  private let job: GroupJob
  private var pool: WorkerPool
  private var random: SeededRandom
  /// The fewest open orders since the faults have ended, and since when; nil before.
  private var backlog: (count: Int, since: UInt64)?

  init(seed: UInt64) {
    random = SeededRandom(seed: ~seed)
    job = GroupJob(slots: [1, 3, 3, 8][random.below(4)], hasPrefix: random.oneIn(2))
    checker = GroupChecker(job)
    pool = WorkerPool(job, random: random.fork())
  }

  /// Checks the newly committed entries, with the outputs that any of `nodes` has on its disk.
  mutating func check(through last: UInt64, on nodes: [Node], entry: (UInt64) -> GroupChecker.Entry)
  {
    let first = random.below(max(1, nodes.count))
    checker.follow(through: last, entry: entry) { offsets, log in
      for node in nodes[first...] + nodes[..<first] {
        if let records = node.records(offsets, of: log) { return records }
      }
      return nil
    }
  }

  mutating func goBack(to saved: GroupChecker) { checker.goBack(to: saved) }

  /// Returns the requests for one of the `nodes` that takes itself for the leader; nil if none does.
  mutating func step(at now: UInt64, nodes: [Node]) -> (leader: Node, requests: [Request])? {
    let server = nodes.randomElement(using: &random)
    let calls = pool.step(at: now) { [job, checker] slot, from, limit in
      server.flatMap {
        slot.isRedriving
          ? Self.readLetters(slot, from: from, limit: limit, at: $0, checker)
          : Self.read(slot.slot, from: from, limit: limit, at: $0, job, checker)
      }
    }
    guard let leader = nodes.filter({ $0.core.role == .leader }).randomElement(using: &random)
    else { return nil }
    let missing = (job.sources + [GroupJob.invoices, GroupJob.deadLetters]).filter {
      leader.latest.logs[$0] == nil
    }
    var requests: [Request] = missing.map {
      .command(.changeLog(LogRequest($0, .create(job.settings(of: $0), ifNotExists: true))))
    }
    for message in calls {
      if case .commit(let commit) = message.call.action { checker.noteSent(commit.steps) }
      requests.append(.command(Self.command(message.call.action), of: message))
    }
    if checker.group.isPaused, random.oneIn(30) { requests.append(.command(pause(false))) }
    guard missing.isEmpty, !checker.group.slots.isEmpty, backlog == nil || checker.outputs == 0
    else { return (leader, requests) }
    if random.oneIn(5) { requests.append(.append(newOrders(leader))) }
    if backlog == nil, random.oneIn(50), let command = operate() {
      requests.append(.command(command))
    }
    if backlog == nil, random.oneIn(60), let command = steer(leader) {
      requests.append(.command(command))
    }
    return (leader, requests)
  }

  mutating func answered(_ message: WorkerPool.Message, _ outcome: CommandOutcome, at now: UInt64) {
    if let answer = outcome.answer(as: GroupOutcome.self), !answer.isDuplicate {
      checker.noteAcknowledged(message.call.invoices)
    }
    pool.send(
      WorkerPool.Message(sender: message.sender, call: message.call, outcome: outcome), at: now)
  }

  /// Ends the faults and the new orders. Returns true when the entries up to `index` are checked and each order has its
  /// output, or after a breach.
  mutating func finish(through index: UInt64, at now: UInt64) -> Bool {
    pool.heal()
    let count = checker.outputs == 0 ? Int.max : (checker.open + checker.redriven).joined().count
    if backlog.map({ count < $0.count }) ?? true { backlog = (count, now) }
    if let backlog, now > backlog.since + Self.patience {
      checker.fail(
        "no progress without faults: \(checker.open.compactMap(\.first)) wait in \(checker.group)")
    }
    return checker.breach != nil || count == 0 && checker.index >= index
  }

  private static func command(_ action: GroupRequest.Action) -> Command {
    .group(GroupRequest(GroupJob.name, subject: "", action))
  }

  /// A worker gets an order only if the server has applied it, and reads it intact from its disk.
  private static func read(
    _ slot: UInt32, from: UInt64, limit: Int, at server: Node, _ job: GroupJob,
    _ checker: GroupChecker
  ) -> (orders: [GroupChecker.PlacedOrder], end: UInt64)? {
    let (logs, first) = (server.applied.logs, job.sources[0])
    let end =
      job.hasPrefix
      ? GroupPosition.of(index: min(checker.index, server.applied.position.index) + 1)
      : min(checker.offsets[first]?.upperBound ?? 0, logs[first]?.offsets.upperBound ?? 0)
    var found: [GroupChecker.PlacedOrder] = []
    for placed in checker.orders[Int(slot)].reversed().prefix(while: { $0.position >= from })
      .reversed()
    {
      let order = placed.order
      guard placed.position < end, logs[order.log]?.offsets.contains(order.offset) == true else {
        continue
      }
      guard
        server.records(order.offset..<order.offset + 1, of: order.log)?.first?.value
          == order.record.value
      else { return nil }
      found.append(placed)
      if found.count == limit { return (found, placed.position + 1) }
    }
    return (found, max(from, end))
  }

  private static func readLetters(
    _ slot: GroupSlotState, from: UInt64, limit: Int, at server: Node, _ checker: GroupChecker
  ) -> (orders: [GroupChecker.PlacedOrder], end: UInt64)? {
    guard let letters = server.applied.groups[GroupJob.name]?.letters,
      let log = server.applied.logs[GroupJob.deadLetters], letters.places.contains(from),
      slot.redriveEnd <= letters.places.upperBound, from < slot.redriveEnd
    else { return nil }
    var found: [GroupChecker.PlacedOrder] = []
    for (place, offset) in zip(
      from..<slot.redriveEnd, letters.queued(from: from).flatMap(\.offsets))
    where offset >= log.offsets.lowerBound {
      guard let letter = server.records(offset..<offset + 1, of: log.name)?.first,
        let original = DeadLetter.original(of: letter)
      else { return nil }
      let order: Order = Order(log: original.log, offset: original.record.offset)
      guard checker.slot(of: order) == slot.slot else { continue }
      found.append(GroupChecker.PlacedOrder(order: order, position: place))
      if found.count == limit { return (found, place + 1) }
    }
    return (found, slot.redriveEnd)
  }

  private func pause(_ isPaused: Bool) -> Command {
    Self.command(.update(GroupUpdate(job.definition, isPaused: isPaused)))
  }

  /// Pauses the group, or redrives all letters or any one record of their log.
  private mutating func steer(_ leader: Node) -> Command? {
    if random.oneIn(6) { return pause(true) }
    guard let log = leader.latest.logs[GroupJob.deadLetters],
      let offset = log.offsets.randomElement(using: &random)
    else { return nil }
    let choice: GroupRedrive.Choice =
      random.oneIn(2) ? .all(logs: [log.id]) : .offsets([offset], log: log.id)
    return Self.command(.redrive(GroupRedrive(choice)))
  }

  private mutating func newOrders(_ leader: Node) -> AppendBatch {
    let (batch, log) = (AppendBatch(), job.sources[random.below(job.sources.count)])
    let end = leader.latest.logs[log]?.offsets.upperBound ?? 0
    batch.add(
      (end...end + random.below(3 as UInt64)).map { Order(log: log, offset: $0).record }, log: log,
      condition: .init(expectedOffset: end), for: GroupOutputs.caller())
    return batch
  }

  /// Resets the group, skips an order, or deletes outputs that are checked.
  private mutating func operate() -> Command? {
    let slot = random.below(Int(job.slots))
    switch random.below(10) {
    case 0:
      return checker.orders[slot].suffix(6).first.map {
        Self.command(.reset(position: $0.position))
      }
    case 1, 2:
      let from = checker.group.slots[slot].position
      return checker.open[slot].first.map {
        Self.command(.skip(slot: UInt32(slot), from: from, to: $0.position + 1))
      }
    case let choice:
      let log = choice == 4 ? GroupJob.deadLetters : GroupJob.invoices
      return checker.offsets[log].map {
        .changeLog(LogRequest(log, .truncate(before: $0.upperBound)))
      }
    }
  }
}
