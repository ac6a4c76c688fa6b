import ClusterProtocol
import CommitLog
import GroupCoordinator
import LogState
import Raft
import SimulatedDisk
import TestReplicas
import Testing

@testable import Maintenance
@testable import Replication

/// The ledgers of three servers, beside the true free space of their disks. Nothing is cleaned. The first server leads.
private struct Disks {
  let ledgers: [SpaceLedger] = (0..<3).map { _ in SpaceLedger() }
  private(set) var free: [UInt64]
  let plan: SpacePlan
  private let state: ReplicatedState
  private var queue: [SpaceRequest] = []
  /// The bytes that requests have added to the replicated state.
  private var growth: UInt64 = 0

  init(_ plan: SpacePlan, above rooms: [UInt64], _ state: ReplicatedState) {
    (self.plan, self.state, free) = (plan, state, rooms.map { plan.full + $0 })
    for server in 0..<3 { measure(server) }
  }

  /// Whether the leader and one follower have their whole reserve, also once it has grown with the state.
  var keepReserve: Bool {
    let more: UInt64 = (growth - min(growth, plan.headroom)) * SpacePlan.costOfState
    return min(free[0], max(free[1], free[2])) >= plan.reserve.total + more
  }

  func answer(_ request: SpaceRequest) -> SpaceAnswer {
    ledgers[0].answer(to: request, uncommitted: 0) { _ in true }
  }

  /// Records are written at once. Other requests wait for `write`.
  mutating func submit(_ request: SpaceRequest) {
    guard answer(request) == .now else { return }
    guard request.use != .add || request.state > 0 else {
      append(request)
      return report()
    }
    ledgers[0].admit(request)
    queue.append(request)
  }

  mutating func write() {
    for request in exchange(&queue, with: []) { append(request) }
    ledgers[0].queuesEmptied()
    report()
  }

  mutating func wait(until now: Instant) {
    ledgers[0].noteShortage(answer(SpaceRequest(.advance)) != .now, at: now)
  }

  mutating func measure(_ server: Int) {
    write()
    ledgers[server].measured(
      SpaceMeasurement(
        free: free[server], plan: plan, written: ledgers[server].appended, reserveUses: (0, 0),
        state: StateSize(state, growth: 0)))
    report()
  }

  private mutating func report() {
    let (voters, appended) = ([1, 2, 3].map { NodeID(low: $0) }, ledgers[0].appended)
    for server in 1...2 {
      let report = SpaceReport(
        room: ledgers[server].room, window: plan.window, isExhausted: false)
      ledgers[0].cluster.heard(report, from: voters[server], appended: appended, at: .zero)
    }
    ledgers[0].cluster.update(
      Membership(voters: voters), isExhausted: false, timeout: .max, at: .zero)
  }

  private mutating func append(_ request: SpaceRequest) {
    var header = FrameHeader()
    header.bodyLength = UInt32(request.bytes)
    let body: Int = max(request.use == .add ? 0 : 1, Int(request.state))
    let entry = PendingEntry(header: header, body: Array(repeating: 0, count: body))
    growth += request.state
    for server in 0..<3 {
      _ = ledgers[server].add(entry, logs: 0)
      free[server] -= min(free[server], UInt64(header.frameBytes))
    }
  }
}

/// Rule 39: the order in which the last free space is handed out.
@Suite struct SpaceLedgerTests {
  private let state: ReplicatedState

  init() throws { state = try Group(1)[1].applied }

  private func plan(full: UInt64, segmentBytes: UInt64) -> SpacePlan {
    var marks = FreeSpace()
    marks.full = DiskMark(share: 1, maxBytes: full)
    return SpacePlan(marks, total: 1 << 40, segmentBytes: segmentBytes, checkpointBytes: 0)
  }

  @Test func `after any admitted sequence, the reserve is whole and a deletion is admitted`() {
    for seed: UInt64 in 1...100 {
      var random = SeededRandom(seed: seed)
      let plan = plan(
        full: 128 << (10 + random.below(6)), segmentBytes: 4 << (10 + random.below(12)))
      var disks = Disks(plan, above: (0..<3).map { _ in random.below(2 * plan.margin) }, state)
      for _ in 0..<400 {
        let bytes: UInt64 = 1 + random.below(plan.margin >> random.below(8 as Int))
        let use = [SpaceRequest.Use.add, .advance, .free][random.below(3)]
        switch random.below(8) {
        case 0: disks.measure(random.below(3))
        case 1: disks.write()
        case 2: disks.wait(until: .zero)
        case 3: disks.submit(.removal(runs: Int(bytes / 28)))
        case 4, 5: disks.submit(SpaceRequest(use, bytes: bytes))
        default: disks.submit(SpaceRequest(use, bytes: bytes / 7 + 1, state: bytes / 7 + 1))
        }
      }
      disks.write()
      #expect(disks.answer(SpaceRequest(.add)) == .no, "seed \(seed): the disks have not filled")
      #expect(disks.keepReserve && disks.answer(.deletion) == .now, "seed \(seed): \(disks.free)")
    }
  }

  @Test func `the state of a snapshot counts until it is measured`() {
    var growth = StateGrowth()
    let before = StateSize(state, growth: 0)
    growth.replaced(bytes: before.bytes + 9000, logs: state.logs.count)
    #expect(growth.unmeasured(since: before) >= 9000)
    #expect(growth.unmeasured(since: StateSize(state, growth: growth.total)) == 0)
  }

  @Test func `adding stops first, then consumers wait, then long deletions, and last revocations`()
  {
    var disks = Disks(plan(full: 1 << 20, segmentBytes: 1 << 18), above: [0, 0, 0], state)
    let requests: [SpaceRequest] = [
      SpaceRequest(.add), SpaceRequest(.advance), .removal(runs: 1), SpaceRequest(.free), .deletion,
    ]
    var answers: [[SpaceAnswer]] = []
    for request in requests.dropLast() {
      while disks.answer(request) == .now {
        disks.submit(request)
        disks.write()
      }
      answers.append(requests.map(disks.answer))
    }
    #expect(
      answers == [
        [.no, .now, .now, .now, .now], [.no, .later, .now, .now, .now],
        [.no, .later, .later, .now, .now], [.no, .later, .later, .no, .now],
      ])
    for time in [0, SpaceLedger.patience - 1, SpaceLedger.patience] {
      disks.wait(until: .zero + time)
      #expect(disks.answer(requests[1]) == (time < SpaceLedger.patience ? .later : .no))
    }
  }

  @Test(arguments: 1...4 as ClosedRange<UInt64>)
  func
    `servers that random requests have filled commit a deletion after another program has taken the rest`(
      seed: UInt64
    ) throws
  {
    let (group, leader) = try Group.withLogs(3)
    var random = SeededRandom(seed: seed)
    for number in 1...3 { group.limit(number, room: random.below(20_000)) }
    group.run(milliseconds: 200)
    for step in 0..<400 {
      let text = String(repeating: "x", count: random.below(250))
      var cursor = CursorChange(name: "c\(step % 20)", nextOffset: 0)
      cursor.metadata = text
      let offset = KafkaOffset("gone", next: 0, metadata: text)
      let commands: [Command] = [
        .changeCursor(cursor),
        .kafkaGroup(KafkaGroupRequest("g\(step)", subject: "", .commit([offset]))),
        .changeLog(LogRequest("log\(step)", .create(LogSettings(), ifNotExists: true))),
        .changeLog(
          LogRequest("kept", .update(LogSettings(retentionBytes: 1 << 30, retentionMs: 1 << 40)))),
      ]
      _ = group.request(commands[random.below(commands.count)], of: group.leader ?? leader)
      group.append(to: ["gone"], bytes: random.below(3_000))
    }
    try #require(!group.append(to: ["gone"]))
    #expect((1...3).allSatisfy { group[$0].engine.reserve.counts.forEntries == 0 })
    for number in 1...3 {
      group.cutPower(number)
      group.besiege(number)
      try group.start(number)
    }
    group.run(milliseconds: 3_000)
    #expect(group.changeLog("gone", .delete) == .done)
  }
}
