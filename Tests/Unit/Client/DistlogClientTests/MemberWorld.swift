import LogAPI
import NIOCore
import Protobuf
import Testing

@testable import DistlogClient

/// A `MemberCore` with a model of its server and its workers. Offset n is in slot n mod 4, and its output is n.
struct MemberWorld {
  var core: MemberCore
  var now = NIODeadline.uptimeNanoseconds(1)
  var slots: [GroupSlot]
  var turns: [GroupTurn] = []
  /// The server refuses a commit with this output.
  var invalidOutput: UInt64?
  /// Requests that the server has not seen, and responses that the member has not seen.
  private(set) var requests: [MemberCore.Call: MemberCore.Action] = [:]
  private var responses: [MemberCore.Call: MemberCore.Event] = [:]
  /// The stored outputs, the records whose failures were committed, and the record of an open attempt.
  private(set) var outputs: [UInt64] = []
  private(set) var failures: [UInt64] = []
  private(set) var attempt: UInt64?
  private var member: UInt64 = 0
  private var generation: UInt64 = 1
  private let end: UInt64
  private let readLimit: UInt64

  private static let fenced = DistlogError(
    .server, code: "FAILED_PRECONDITION", reason: "FENCED", "")

  init(records: UInt64, concurrency: Int = 1, readLimit: UInt64 = 16, batchSize: Int? = nil) {
    (end, self.readLimit) = (records, readLimit)
    core = MemberCore(
      JoinGroupRequest(), GroupMember.Options(), concurrency: concurrency, batchSize: batchSize)
    slots = (0..<4).map { number in
      var slot = GroupSlot()
      slot.slot = UInt32(number)
      return slot
    }
    beginTurn()
  }

  var isComplete: Bool { slots.allSatisfy { $0.position == end } }

  // MARK: - Member

  mutating func send(_ event: MemberCore.Event) { perform(core.handle(event, at: now)) }

  @discardableResult
  mutating func beginTurn() -> GroupTurn? {
    let (turn, actions) = core.beginTurn(at: now)
    perform(actions)
    guard let turn else { return nil }
    #expect(Set(turns.flatMap(\.claims.keys)).isDisjoint(with: turn.claims.keys))
    turns.append(turn)
    return turn
  }

  /// - Parameter padding: further outputs of the first record, to another log.
  mutating func endTurn(
    _ index: Int = 0, handled: Int = .max, fails: Bool = false, padding: Int = 0
  ) {
    let turn = turns.remove(at: index)
    var report = GroupTurn.Report(handled: min(handled, turn.indices.count))
    for entry in (0..<report.handled).map({ turn[$0] }) {
      report.outputs.append(
        ClientRecord(value: [], timestamp: entry.position), to: "out", slot: entry.slot)
    }
    for number in 0..<(report.handled > 0 ? padding : 0) {
      report.outputs.append(
        ClientRecord(""), to: "pad-\(turn[0].position)-\(number)", slot: turn[0].slot)
    }
    if fails, report.handled < turn.indices.count {
      report.stops[turn[report.handled].slot] = .init(
        number: report.handled, failure: RecordFailure("bad"))
    }
    send(.turnEnded(turn, report))
  }

  private mutating func perform(_ actions: [MemberCore.Action]) {
    for action in actions {
      let call: MemberCore.Call
      switch action {
      case .join: call = .join
      case .heartbeat: call = .heartbeat
      case .hold: call = .hold
      case .read, .readRedriven: call = .read
      case .commit: call = .commit
      case .describe: call = .describe
      case .leave: call = .leave
      case .timer: call = .timer
      case .report: continue
      case .cancel(let call):
        (requests[call], responses[call]) = (nil, nil)
        continue
      }
      #expect(requests[call] == nil && responses[call] == nil, "a second \(call) in flight")
      requests[call] = action
    }
  }

  // MARK: - Network

  /// Delivers the call's request or its response.
  mutating func step(_ call: MemberCore.Call) throws {
    if let response = responses.removeValue(forKey: call) { return send(response) }
    if let request = requests.removeValue(forKey: call) { responses[call] = try answer(request) }
  }

  mutating func complete(_ calls: MemberCore.Call...) throws {
    for call in calls where requests[call] != nil {
      try step(call)
      try step(call)
    }
  }

  /// Runs without faults until all records are committed.
  mutating func finish() throws {
    for _ in 0..<2000 where !isComplete {
      while !turns.isEmpty { endTurn() }
      for call in MemberCore.Call.allCases { try step(call) }
      beginTurn()
    }
    #expect(isComplete)
  }

  // MARK: - Server

  mutating func change(
    _ number: Int, newEpoch: Bool = false, _ body: (inout GroupSlot) -> Void = { _ in }
  ) {
    generation += 1
    if newEpoch { (slots[number].epoch, slots[number].release) = (generation, false) }
    body(&slots[number])
  }

  mutating func endSession() {
    member = 0
    for number in slots.indices { change(number, newEpoch: true) }
  }

  private var assignment: GroupAssignment {
    var assignment = GroupAssignment()
    (assignment.groupID, assignment.memberID, assignment.generation) = (1, member, generation)
    (assignment.slots, assignment.sessionMs) = (slots, 10_000)
    assignment.processingLimitMs = 300_000
    return assignment
  }

  private mutating func answer(_ request: MemberCore.Action) throws -> MemberCore.Event? {
    switch request {
    case .join:
      endSession()
      member = generation
      return .assigned(assignment, .join)
    case .heartbeat(let request, _):
      return request.memberID == member
        ? .assigned(assignment, .heartbeat) : .failed(.heartbeat, Self.fenced)
    case .hold(let request):
      return request.memberID == member ? .assigned(assignment, .hold) : .failed(.hold, Self.fenced)
    case .read(let request), .readRedriven(let request):
      return .read(try GroupBatch(read(request).serialized(), answering: request))
    case .commit(let request, let outputs):
      return commit(try CommitGroupRequest(serialized: request.serialized(appending: outputs)))
    case .leave: return .left
    case .timer(let delay):
      now = now + delay
      return .timer
    case .describe, .cancel, .report: return nil
    }
  }

  private func read(_ request: ReadGroupRequest) -> ReadGroupResponse {
    var (response, records) = (ReadGroupResponse(), GroupRecords())
    response.positions = request.positions.map { min(end, $0 + readLimit) }
    records.positions = zip(request.slots, zip(request.positions, response.positions))
      .flatMap { slot, range in (range.0..<range.1).filter { $0 % 4 == slot } }.sorted()
    records.slots = records.positions.map { UInt32($0 % 4) }
    records.records = records.positions.map { _ in LogAPI.Record() }
    (response.batches, response.endPosition) = ([records], end)
    response.shouldCommit = response.positions != request.positions
    return response
  }

  private mutating func commit(_ request: CommitGroupRequest) -> MemberCore.Event {
    let appended = request.appends.filter { $0.log == "out" }.flatMap(\.records).map(
      \.timestampUnixNano)
    let passed = request.progress.flatMap { step in
      (step.fromPosition..<step.toPosition).filter { $0 % 4 == step.slot }
    }
    #expect(
      appended.sorted() == passed.sorted(),
      "the outputs are those of the records that the commit passes")
    #expect(request.appends.count <= 100)
    if appended.contains(where: { $0 == invalidOutput }) {
      return .failed(.commit, .invalidArgument("an invalid output"))
    }
    guard request.progress.allSatisfy({ $0.epoch == slots[Int($0.slot)].epoch }) else {
      return .failed(.commit, Self.fenced)
    }
    outputs += appended
    attempt = request.progress.first(where: \.attempt)?.toPosition
    for step in request.progress {
      #expect(step.fromPosition == slots[Int(step.slot)].position)
      slots[Int(step.slot)].position = step.toPosition
      if step.release || !step.error.isEmpty { change(Int(step.slot), newEpoch: true) }
      guard !step.error.isEmpty else { continue }
      #expect(step.toPosition % 4 == step.slot)
      failures.append(step.toPosition)
      // A dead letter.
      if step.toPosition == invalidOutput { slots[Int(step.slot)].position += 1 }
    }
    return .assigned(assignment, .commit)
  }
}
