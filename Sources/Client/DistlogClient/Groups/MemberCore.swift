internal import LogAPI
internal import NIOCore

/// A member of a consumer group as a state machine without I/O: its session, and the calls that it makes.
struct MemberCore {
  /// At most one call of each kind is in flight. A cancelled one causes no event.
  enum Call: CaseIterable { case join, heartbeat, hold, read, commit, describe, leave, timer }

  enum Event {
    /// The response to a join, a heartbeat or a commit.
    case assigned(GroupAssignment, Call)
    case read(GroupBatch)
    case described(GroupInfo)
    case left
    case timer
    /// The call is not repeated any more.
    case failed(Call, DistlogError)
    case turnEnded(GroupTurn, GroupTurn.Report)
    case stop(awaitsTurns: Bool, DistlogError?)
  }

  enum Action {
    case join(JoinGroupRequest)
    case heartbeat(HeartbeatGroupRequest, timeout: TimeAmount)
    /// A heartbeat with `heldSlots`, beside the one that waits for news.
    case hold(HeartbeatGroupRequest)
    case read(ReadGroupRequest)
    case readRedriven(ReadGroupRequest)
    case commit(CommitGroupRequest, [GroupOutputs])
    case describe(DescribeGroupRequest, after: TimeAmount)
    case leave(LeaveGroupRequest)
    case timer(TimeAmount)
    case cancel(Call)
    case report(GroupMember.Event)
  }

  private struct Session {
    let member: UInt64
    var generation: UInt64 = 0
    var length = TimeAmount.zero
    /// Until then, the server has certainly not ended the session for silence.
    var expiry = NIODeadline.distantPast
    /// False after a refused commit, until a heartbeat has returned the committed positions.
    var knowsPositions = true
    var isHeartbeatRefused: Bool = false
  }

  /// Progress that nobody waits for is committed at most this often.
  static let commitInterval = TimeAmount.milliseconds(100)
  private static let readWaitMs: UInt32 = 1000
  /// Refusals of a commit that one record can cause. Ending the member would end each successor, too.
  private static let outputFaults: [ErrorReason?] = [
    .recordTooLarge, .messageTooLarge, .invalidArgument, .conflict,
  ]

  private var join: JoinGroupRequest
  private let options: GroupMember.Options
  private var session: Session?
  private var owned: OwnedSlots
  /// The calls in flight, with the times at which they began.
  private var calls: [Call: NIODeadline] = [:]
  private var actions: [Action] = []
  /// The slots of the latest read: their places in its request, by incarnation.
  private var readPlaces: [Int: Int] = [:]
  private var readWaits = false
  private var readsRedriven: Bool = false
  private var isGroupPaused: Bool = false
  private(set) var processingLimit: TimeAmount = .nanoseconds(.max)
  /// Where the source ended in the latest response.
  private var sourceEnd: UInt64 = 0
  /// The member ends when its whole group has reached this position; nil until a member that does not follow knows it.
  private var goal: UInt64?
  /// A slot gets redriven letters only after its failed record or its isolation, even if those are beyond the goal.
  private var beyondGoal: [UInt32: UInt64] = [:]
  /// How long to wait before asking whether the group has reached the goal.
  private var goalDelay = TimeAmount.zero
  /// Whether a read has waited in vain before the goal. The group's description names the open transaction, once it is a second old.
  private var isHeldBack: Bool = false
  private var commit = OwnedSlots.Commit()
  /// Whether a slot of `commit` is lost or has a new epoch, so that the server may refuse it.
  private var isCommitOutdated: Bool = false
  private var nextCommit = NIODeadline.distantPast
  /// The member reads no more, and ends with this error.
  private var failure: DistlogError?
  private var isStopping = false
  private var awaitsTurns = true
  /// Whether `beginTurn` had a turn to return when the latest event was handled.
  private(set) var offersTurn = false
  /// How the member has ended.
  private(set) var result: Result<Void, DistlogError>?

  init(
    _ join: JoinGroupRequest, _ options: GroupMember.Options, concurrency: Int,
    batchSize: Int? = nil
  ) {
    self.join = join
    self.join.maxUncommitted = UInt32(MemberSlot.maxUncommitted)
    (self.join.takesRedrives, self.join.reportsHeld) = (true, true)
    self.options = options
    goal = options.follows ? .max : nil
    owned = OwnedSlots(concurrency: concurrency, batchSize: batchSize)
  }

  /// No record may be started from this time on, because another member may have it.
  var expiry: NIODeadline { session?.expiry ?? .distantPast }
  /// Grows when running turns must end after their current record.
  var interruptions: Int { owned.interruptions + (isStopping ? 1 : 0) }
  /// Whether the member has joined, and is not about to end.
  var isEstablished: Bool { join.groupID != 0 && !isStopping }

  var heldSlots: [UInt32] { owned.heldSlots }

  /// The first call makes the member join.
  mutating func beginTurn(at now: NIODeadline) -> (GroupTurn?, [Action]) {
    let turn = mayBeginTurn(at: now) ? owned.beginTurn() : nil
    return (turn, advance(at: now))
  }

  /// A refused commit drops all uncommitted work, so records that began meanwhile would be handled twice.
  private func mayBeginTurn(at now: NIODeadline) -> Bool {
    !isStopping && now < expiry && !(isCommitOutdated && calls[.commit] != nil)
  }

  mutating func handle(_ event: Event, at now: NIODeadline) -> [Action] {
    switch event {
    case .assigned(let assignment, let call): adopt(assignment, from: call)
    case .read(let batch): receive(batch)
    case .described(let info): checkGoal(info)
    case .left: endSession()
    case .timer: calls[.timer] = nil
    case .failed(let call, let error): failed(call, error)
    case .turnEnded(let turn, let report): owned.endTurn(turn, report)
    case .stop(let awaits, let error):
      awaitsTurns = awaitsTurns && awaits
      stop(error)
    }
    return advance(at: now)
  }

  // MARK: - Events

  private mutating func adopt(_ assignment: GroupAssignment, from call: Call) {
    guard assignment.slots.allSatisfy({ $0.slot < GroupBatch.maxSlots }) else {
      return failed(call, .unexpectedResponse("a slot beyond \(GroupBatch.maxSlots)"))
    }
    guard let sent = calls.removeValue(forKey: call) else { return }
    if call == .commit {
      reportDeadLetters(assignment)
      owned.stored(exchange(&commit, with: OwnedSlots.Commit()))
    }
    if call == .hold { owned.isReportDue = false }
    // Joining again must not undo an operator's change of the settings.
    join.config = nil
    join.groupID = assignment.groupID
    var session = session ?? Session(member: assignment.memberID)
    session.length = .milliseconds(Int64(assignment.sessionMs))
    session.expiry = max(session.expiry, sent + session.length)
    if assignment.generation >= session.generation {
      session.generation = assignment.generation
      session.knowsPositions = true
      if assignment.processingLimitMs > 0 {
        processingLimit = .milliseconds(Int64(assignment.processingLimitMs))
      }
      if assignment.groupPaused, !isGroupPaused { actions.append(.report(.groupPaused)) }
      isGroupPaused = assignment.groupPaused
      owned.adopt(assignment.slots)
      isCommitOutdated = !owned.hasAllSlots(of: commit)
    }
    self.session = session
  }

  private mutating func reportDeadLetters(_ assignment: GroupAssignment) {
    for step in commit.progress where assignment.deadLetterSlots.contains(step.slot) {
      guard let record = commit.records[step.slot] else { continue }
      actions.append(.report(.deadLetter(log: record.log, offset: record.offset)))
    }
  }

  private mutating func receive(_ batch: GroupBatch) {
    calls[.read] = nil
    let losses = batch.summary.losses
    if options.lost == .fail, let loss = losses.first {
      let what: String =
        readsRedriven
        ? "redriven dead letters" : "records of \(loss.log.isEmpty ? "the source" : loss.log)"
      failure = DistlogError(
        .server, code: "OUT_OF_RANGE", reason: ErrorReason.offsetTruncated.name,
        "\(what) were deleted before the group \(join.group) read them",
        hint: LossText.hint + (readsRedriven ? "" : LossText.resetHint(for: join.group)))
      return
    }
    actions += losses.map {
      .report(.recordsLost(log: $0.log, count: $0.records, cause: .init(rawValue: $0.cause)))
    }
    if !readsRedriven {
      sourceEnd = batch.summary.endPosition
      if batch.summary.closed { goal = min(goal ?? .max, sourceEnd) }
    }
    if readWaits, batch.entries.isEmpty, let goal, goal < .max, sourceEnd < goal {
      isHeldBack = true
    }
    owned.receive(batch, places: readPlaces)
  }

  private mutating func checkGoal(_ info: GroupInfo) {
    calls[.describe] = nil
    guard goal != .max else { return }
    if goal != nil, !isHeldBack { goalDelay = min(goalDelay * 2 + .milliseconds(10), .seconds(1)) }
    isHeldBack = false
    let end = goal ?? info.endPosition
    goal = end
    beyondGoal = [:]
    for slot in info.slots where info.redriving > 0 {
      guard let state = slot.state else { continue }
      if state.attempts > 0 || state.isolated || slot.suspect || slot.retryAtUnixNano > 0 {
        beyondGoal[state.slot] = info.endPosition
      }
    }
    guard info.redriving == 0 else { return }
    if info.seemsIdle || info.slots.allSatisfy({ $0.state?.position ?? 0 >= end }) { stop(nil) }
  }

  private mutating func failed(_ call: Call, _ error: DistlogError) {
    calls[call] = nil
    switch call {
    case .heartbeat where error.reason == .fenced, .hold where error.reason == .fenced:
      actions.append(.report(.sessionLost))
      endSession()
    case .commit where error.reason == .fenced: dropUncommitted()
    case .commit
    where Self.outputFaults.contains(ErrorReason(error.reason)) && !commit.outputs.isEmpty:
      outputRefused(error)
    case .commit:
      // Later progress must not be committed: it would pass the records whose outputs were refused.
      dropUncommitted()
      stop(error.naming(commit.cause(of: error), inGroup: join.group))
      if error.isTransient { endSession() }
    // The records before the failure are handled first.
    case .read: failure = failure ?? error
    // All work is committed, and the session ends by itself.
    case .leave: endSession()
    case .join, .heartbeat, .hold, .describe, .timer:
      if call == .heartbeat { session?.isHeartbeatRefused = true }
      stop(error)
      if error.isTransient { endSession() }
    }
  }

  private mutating func outputRefused(_ error: DistlogError) {
    actions.append(.report(.outputRefused(error)))
    if owned.refused(commit, because: "an output was refused: \(error)") { return }
    guard isStopping else { return dropUncommitted() }
    // No handler is left to find the cause. After a leave, each successor could end the same way; lost sessions isolate it.
    stop(error.naming(commit.cause(of: error), inGroup: join.group))
    endSession()
  }

  private mutating func dropUncommitted() {
    // A heartbeat in flight may have positions from before the latest commits.
    cancel(.heartbeat)
    cancel(.hold)
    owned.adopt([])
    session?.knowsPositions = false
  }

  private mutating func stop(_ error: DistlogError?) {
    // The next heartbeat says that the member is leaving.
    if !isStopping { cancel(.heartbeat) }
    isStopping = true
    failure = failure ?? error
    cancel(.hold)
    cancel(.read)
    cancel(.describe)
  }

  private mutating func endSession() {
    session = nil
    owned.adopt([])
    for call in Call.allCases { cancel(call) }
  }

  // MARK: - Calls

  private mutating func advance(at now: NIODeadline) -> [Action] {
    if failure != nil, !owned.slots.contains(where: \.hasRecords) { stop(nil) }
    let isDone = isStopping && (owned.turns == 0 || !awaitsTurns)
    if let session, calls[.leave] == nil {
      commitIfDue(session, at: now)
      if isDone, calls[.commit] == nil {
        leave(session, at: now)
      } else if !isDone || failure == nil, !session.isHeartbeatRefused {
        heartbeat(session, at: now)
      }
      if !isStopping { holdIfDue(session, at: now) }
      if !isStopping, failure == nil {
        read(at: now)
        describeIfDue(at: now)
      }
    } else if session == nil, calls[.join] == nil, result == nil {
      if isDone { result = failure.map { .failure($0) } ?? .success(()) }
      // A member whose handler hangs must not take slots again.
      if !isStopping, owned.turns == 0 { begin(.join, .join(join), at: now) }
    }
    offersTurn = mayBeginTurn(at: now) && owned.offersTurn
    return exchange(&actions, with: [])
  }

  private mutating func heartbeat(_ session: Session, at now: NIODeadline) {
    guard calls[.heartbeat] == nil else { return }
    var request = HeartbeatGroupRequest()
    (request.group, request.memberID, request.generation) = (
      join.group, session.member, session.generation
    )
    (request.takesRedrives, request.leaving) = (true, isStopping)
    let third = TimeAmount.nanoseconds(session.length.nanoseconds / 3)
    if session.knowsPositions, now + third < session.expiry {
      request.waitMs = UInt32(clamping: third.nanoseconds / 1_000_000)
    }
    begin(.heartbeat, .heartbeat(request, timeout: third + max(third, .milliseconds(500))), at: now)
  }

  private mutating func holdIfDue(_ session: Session, at now: NIODeadline) {
    guard owned.isReportDue, calls[.hold] == nil else { return }
    var request = HeartbeatGroupRequest()
    (request.group, request.memberID, request.heldSlots) = (join.group, session.member, heldSlots)
    begin(.hold, .hold(request), at: now)
  }

  private mutating func read(at now: NIODeadline) {
    guard let goal else { return }
    let end: MemberSlot.ReadEnd = MemberSlot.ReadEnd(goal: goal, beyondGoal: beyondGoal)
    let isLeftOut = { [readPlaces] (slot: MemberSlot) in
      slot.hasUnread(before: end) && slot.queue.isEmpty && readPlaces[slot.incarnation] == nil
    }
    if readWaits, owned.slots.contains(where: isLeftOut) { cancel(.read) }
    guard calls[.read] == nil, case var slots = owned.toRead(before: end), !slots.isEmpty else {
      return
    }
    readsRedriven = slots.contains(where: \.isRedriven)
    if readsRedriven { slots.removeAll { !$0.isRedriven } }
    var request = ReadGroupRequest()
    (request.group, request.groupID) = (join.group, join.groupID)
    (request.slots, request.positions) = (slots.map(\.number), slots.map(\.read))
    request.maxRecords = UInt32(ProduceBatch.maxRecords)
    readWaits =
      !readsRedriven && slots.allSatisfy { $0.read >= sourceEnd }
      && (goal == .max || !readPlaces.isEmpty)
    request.waitMs = readWaits ? Self.readWaitMs : 0
    readPlaces = Dictionary(uniqueKeysWithValues: zip(slots.map(\.incarnation), 0...))
    begin(.read, readsRedriven ? .readRedriven(request) : .read(request), at: now)
  }

  private var hasReachedGoal: Bool {
    guard let goal, goal < .max else { return false }
    return owned.slots.allSatisfy {
      $0.handled.position >= goal && !$0.hasRecords && !$0.isRedriven
    }
  }

  private mutating func commitIfDue(_ session: Session, at now: NIODeadline) {
    guard calls[.commit] == nil else { return }
    if !isStopping, !hasReachedGoal, !owned.isCommitUrgent {
      guard owned.slots.contains(where: \.hasProgress) else { return }
      guard now >= nextCommit else {
        if calls[.timer] == nil { begin(.timer, .timer(nextCommit - now), at: now) }
        return
      }
    }
    guard let next = owned.beginCommit(announcesTrial: !isStopping) else { return }
    (commit, isCommitOutdated) = (next, false)
    nextCommit = now + Self.commitInterval
    var request = CommitGroupRequest()
    (request.group, request.memberID, request.progress) = (
      join.group, session.member, next.progress
    )
    begin(.commit, .commit(request, next.outputs), at: now)
  }

  private mutating func describeIfDue(at now: NIODeadline) {
    guard calls[.describe] == nil,
      goal == nil || isHeldBack || (hasReachedGoal && calls[.commit] == nil)
    else {
      return
    }
    var request = DescribeGroupRequest()
    request.group = join.group
    begin(.describe, .describe(request, after: goalDelay), at: now)
  }

  private mutating func leave(_ session: Session, at now: NIODeadline) {
    cancel(.heartbeat)
    var request = LeaveGroupRequest()
    (request.group, request.memberID) = (join.group, session.member)
    begin(.leave, .leave(request), at: now)
  }

  private mutating func begin(_ call: Call, _ action: Action, at now: NIODeadline) {
    calls[call] = now
    actions.append(action)
  }

  private mutating func cancel(_ call: Call) {
    if calls.removeValue(forKey: call) != nil { actions.append(.cancel(call)) }
  }
}

extension GroupInfo {
  /// The other members of a group of several logs do not commit positions that pass nothing.
  var seemsIdle: Bool { lag == 0 && lost == 0 && memberCount > 1 }
}
