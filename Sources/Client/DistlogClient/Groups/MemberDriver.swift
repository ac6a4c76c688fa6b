internal import Glibc
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC
internal import Synchronization

/// Runs a `MemberCore`: makes its calls in tasks beside the handlers, and hands its turns to the workers.
final class MemberDriver: Sendable {
  /// When running handlers are given up.
  struct Limits: Sendable {
    let processing: TimeAmount
    let stop: NIODeadline
  }

  /// A turn, with the conditions under which its next record may be started.
  struct Grant {
    var turn: GroupTurn
    let deadline: NIODeadline
    let interruptions: Int
  }

  private struct State {
    var core: MemberCore
    var tasks: [MemberCore.Call: Task<Void, Never>] = [:]
    var isStarted: Bool = false
    var stopDeadline: NIODeadline = .distantFuture
    /// Reads stay at one server until it fails.
    var reader: RPCChannel?
    var lostRecords: UInt64 = 0
    var deadLetters: UInt64 = 0
    /// Number of tasks that are passing events to the application.
    var reporters: Int = 0
  }

  /// After this time a worker reports its progress, so that it can be committed.
  private static let maxTurn = TimeAmount.milliseconds(20)
  private static let longWaitMs: UInt32 = 10_000

  let client: DistlogClient
  /// That of the core, for workers to check without the lock.
  let interruptions = Atomic(0)
  /// When `GroupTurns` began its turn, in nanoseconds of uptime; `.max` while it has none.
  let busySince: Atomic<UInt64> = Atomic(.max)
  private let join: JoinGroupRequest
  private let options: GroupMember.Options
  private let state: Monitor<State>

  init(
    _ client: DistlogClient, group: String, logs: [String], _ options: GroupMember.Options
  ) throws(DistlogError) {
    var join = JoinGroupRequest()
    join.group = group
    join.config = try options.group.config(logs: logs)
    join.start = GroupStart(options.group.start)
    join.memberName = Self.newName()
    (self.client, self.join, self.options) = (client, join, options)
    state = Monitor(State(core: MemberCore(join, options, concurrency: 1)))
  }

  static func newName() -> String {
    var bytes = [CChar](repeating: 0, count: Int(HOST_NAME_MAX) + 1)
    gethostname(&bytes, bytes.count)
    let host = String(validating: bytes.prefix { $0 != 0 }, as: UTF8.self) ?? ""
    let random = String(UInt32.random(in: 0 ... .max), radix: 16)
    return "\(ShortName.isValid(host) ? host : "host")-\(getpid())-\(random)"
  }

  var lostRecords: UInt64 { state.read { $0.lostRecords } }
  var deadLetters: UInt64 { state.read { $0.deadLetters } }
  var group: String { join.group }
  var limits: Limits {
    state.read { Limits(processing: $0.core.processingLimit, stop: $0.stopDeadline) }
  }

  /// Returns how many of the workers can have work. Throws if the member has been started before.
  @discardableResult
  func start(workers: Int, batchSize: Int? = nil) throws(DistlogError) -> Int {
    guard workers > 0 else {
      throw .invalidArgument("the concurrency must be at least 1, not \(workers)")
    }
    let count: Int = min(workers, GroupBatch.maxSlots)
    let isFirst = state.read { state in
      guard !exchange(&state.isStarted, with: true) else { return false }
      if state.core.result == nil {
        state.core = MemberCore(join, options, concurrency: count, batchSize: batchSize)
      }
      return true
    }
    guard isFirst else { throw .invalidArgument("a group member can be iterated or run only once") }
    return count
  }

  func stop(timeout: Duration) {
    let deadline: NIODeadline = .now() + TimeAmount(max(timeout, .zero))
    send(.stop(awaitsTurns: true, nil))
    state.read { $0.stopDeadline = min($0.stopDeadline, deadline) }
  }

  @discardableResult
  func endStuck(_ message: String, at record: RecordName?) -> DistlogError {
    let error: DistlogError = .handlerStuck(message).naming(record, inGroup: group)
    send(.stop(awaitsTurns: true, error))
    return error
  }

  /// Waits for a turn. Returns nil when the member has left, which it also does if the task is cancelled.
  func nextTurn() async throws(DistlogError) -> Grant? {
    while !Task.isCancelled {
      let (grant, hasEnded) = state.read { state in
        let now = NIODeadline.now()
        let (turn, actions) = state.core.beginTurn(at: now)
        for action in actions { perform(action, &state) }
        let deadline = min(now + Self.maxTurn, state.core.expiry)
        let grant = turn.map {
          Grant(turn: $0, deadline: deadline, interruptions: state.core.interruptions)
        }
        return (grant, state.core.result != nil)
      }
      if let grant { return grant }
      if hasEnded { break }
      _ = await state.wait { $0.core.offersTurn || $0.core.result != nil ? true : nil }
    }
    send(.stop(awaitsTurns: true, nil))
    try await end()
    guard !Task.isCancelled else { throw .cancelled }
    return nil
  }

  /// Waits until the member has left and its events are reported, also in a cancelled task.
  func end() async throws(DistlogError) {
    try await Task { await state.wait { $0.reporters == 0 ? $0.core.result : nil } }.value?.get()
  }

  /// - Parameter isResponse: whether the current task is that of a call. Those are cancelled under the same lock.
  func send(_ event: MemberCore.Event, isResponse: Bool = false) {
    let events: [GroupMember.Event] = state.change { state in
      guard !isResponse || !Task.isCancelled else { return [] }
      let actions = state.core.handle(event, at: .now())
      interruptions.store(state.core.interruptions, ordering: .relaxed)
      for action in actions { perform(action, &state) }
      var events: [GroupMember.Event] = []
      for case .report(let event) in actions { events.append(event) }
      if !events.isEmpty { state.reporters += 1 }
      return events
    }
    guard !events.isEmpty else { return }
    for event in events { report(event) }
    state.change { $0.reporters -= 1 }
  }

  func report(_ event: GroupMember.Event) {
    if let onEvent = options.onEvent { return onEvent(event) }
    switch event {
    case .deadLetter, .recordsLost: client.warnings.say("group \(group): \(event.warning)")
    default: break
    }
  }

  /// Says why a member that should end does not.
  private func warnOfLongWait(after commit: CommitGroupRequest) {
    guard !options.follows, commit.progress.contains(where: { $0.retryAfterMs >= Self.longWaitMs })
    else { return }
    client.warnings.once(
      "group \(group): waiting for records that were put off with retry-after; `distlog-client group show \(group)` says until when"
    )
  }

  // MARK: - Calls

  private func perform(_ action: MemberCore.Action, _ state: inout State) {
    switch action {
    case .join(let request):
      begin(.join, &state) { () throws(DistlogError) in
        .assigned(try await self.join(request), .join)
      }
    case .heartbeat(let request, let timeout):
      begin(.heartbeat, &state) { () throws(DistlogError) in
        .assigned(try await self.heartbeat(request, timeout: timeout), .heartbeat)
      }
    case .hold(let request):
      begin(.hold, &state) { [client] () throws(DistlogError) in
        .assigned(try await client.callGroups(.heartbeatGroup, request, isRepeatable: true), .hold)
      }
    case .read(let request):
      begin(.read, &state) { () throws(DistlogError) in .read(try await self.read(request)) }
    case .readRedriven(let request):
      begin(.read, &state) { () throws(DistlogError) in .read(try await self.readRedriven(request))
      }
    case .commit(let request, let outputs):
      begin(.commit, &state) { [client] () throws(DistlogError) in
        let bytes = request.serialized(appending: outputs)
        let assignment: GroupAssignment = try await client.callLeader(
          path: LogMethod.commitGroup.path, bytes, isRepeatable: true)
        self.warnOfLongWait(after: request)
        return .assigned(assignment, .commit)
      }
    case .describe(let request, let delay):
      begin(.describe, after: delay, &state) { () throws(DistlogError) in
        .described(try await self.describe(request))
      }
    case .leave(let request):
      begin(.leave, &state) { [client] () throws(DistlogError) in
        let _: LeaveGroupResponse = try await client.callGroups(
          .leaveGroup, request, isRepeatable: true)
        return .left
      }
    case .timer(let delay): begin(.timer, after: delay, &state) { .timer }
    case .cancel(let call): state.tasks.removeValue(forKey: call)?.cancel()
    case .report(.recordsLost(_, let count, _)): state.lostRecords &+= max(count, 1)
    case .report(.deadLetter): state.deadLetters += 1
    case .report: break
    }
  }

  /// - Parameter attempt: tries for the client's timeout. A member that follows its source repeats it through any outage.
  ///   Others repeat it once, because the time may have passed while this process was suspended.
  private func begin(
    _ call: MemberCore.Call, after delay: TimeAmount = .zero, _ state: inout State,
    _ attempt: @escaping @Sendable () async throws(DistlogError) -> MemberCore.Event
  ) {
    state.tasks[call] = Task.detached { [self] in
      if delay > .zero { try? await Task.sleep(for: Duration(delay)) }
      var failures = 0
      while !Task.isCancelled {
        do throws(DistlogError) {
          return send(try await attempt(), isResponse: true)
        } catch {
          failures += 1
          guard error.isOutage, options.follows || failures == 1,
            self.state.read({ $0.core.isEstablished })
          else { return send(.failed(call, error), isResponse: true) }
          if failures == 1, !Task.isCancelled { report(.retrying(error)) }
          try? await Task.sleep(
            for: error.isTokenExpired ? CurrentToken.maxAge : .milliseconds(100))
        }
      }
    }
  }

  private func join(_ request: JoinGroupRequest) async throws(DistlogError) -> GroupAssignment {
    if request.groupID == 0, options.namesStart || options.group.start != .earliest {
      try await client.warnOfUnusedStart(ofGroup: group)
    }
    return try await client.callGroups(.joinGroup, request, isRepeatable: true)
  }

  /// Servers count `lost` only for a source of one log. For others, a read shows whether a group without lag has losses to report.
  private func describe(_ request: DescribeGroupRequest) async throws(DistlogError) -> GroupInfo {
    var info: GroupInfo = try await client.callGroups(.describeGroup, request, isRepeatable: true)
    if !options.follows, !info.openTransaction.isEmpty {
      client.warnings.once("group \(group): \(TransactionWait.text(info.openTransaction))")
    }
    guard !options.follows, info.seemsIdle else { return info }
    let slots: [GroupSlot] = info.slots.compactMap(\.state)
    var probe: ReadGroupRequest = .init()
    (probe.group, probe.groupID, probe.maxRecords) = (group, info.groupID, 1)
    (probe.slots, probe.positions) = (slots.map(\.slot), slots.map(\.position))
    while info.lost == 0, probe.positions.min() ?? .max < info.endPosition {
      // Another server than the leader may not know of the deletion yet.
      let response: ReadGroupResponse = try await client.callGroups(
        .readGroup, probe, isRepeatable: true)
      info.lost = UInt64(response.losses.count)
      guard exchange(&probe.positions, with: response.positions) != response.positions else {
        break
      }
    }
    return info
  }

  private func heartbeat(
    _ request: HeartbeatGroupRequest, timeout: TimeAmount
  ) async throws(DistlogError) -> GroupAssignment {
    let now = NIODeadline.now().uptimeNanoseconds
    let oldest: UInt64 = min(now, busySince.load(ordering: .relaxed))
    var request = request
    request.busyMs = UInt32(clamping: (now - oldest) / 1_000_000)
    if TimeAmount.milliseconds(Int64(request.busyMs)) > limits.processing {
      request.heldSlots = state.read { $0.core.heldSlots }
    }
    return try await client.callLeader(
      path: LogMethod.heartbeatGroup.path, request.serialized(), isRepeatable: true,
      longPoll: Duration(timeout))
  }

  private func readRedriven(_ request: ReadGroupRequest) async throws(DistlogError) -> GroupBatch {
    let batch: GroupBatch = try await read(request, .readRedriven)
    // The server or this member does not know the slots' epochs yet, and the call never waits.
    if batch.summary.positions == request.positions {
      try? await Task.sleep(for: .milliseconds(50))
    }
    return batch
  }

  private func read(_ request: ReadGroupRequest, _ method: LogMethod = .readGroup)
    async throws(DistlogError) -> GroupBatch
  {
    let limit = ContinuousClock.now + client.configuration.timeout
    let timeout = .milliseconds(request.waitMs) + client.configuration.timeout / 2
    while true {
      let channel = try await reader(before: limit)
      let response: [UInt8]
      do throws(RPCError) {
        response = try await channel.unary(
          method.path, request.serialized(), timeout: timeout)
      } catch {
        let failure = DistlogError(error)
        guard failure.isTransient else { throw failure }
        state.read { $0.reader = nil }
        _ = await client.resolver.moveOn(from: channel, failure)
        try? await Task.sleep(for: failure.retryAfter ?? .milliseconds(50))
        guard .now < limit, !Task.isCancelled else { throw failure }
        continue
      }
      return try GroupBatch(response, answering: request)
    }
  }

  private func reader(before limit: ContinuousClock.Instant) async throws(DistlogError)
    -> RPCChannel
  {
    if let channel = state.read({ $0.reader }) { return channel }
    let channel = try await client.resolver.reader(before: limit)
    state.read { $0.reader = channel }
    return channel
  }
}
