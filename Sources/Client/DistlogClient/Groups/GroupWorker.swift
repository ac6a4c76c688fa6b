internal import LogAPI
internal import NIOCore
internal import Synchronization

/// Goes through the turns of a member in one task. Its own lock lets a watchdog take the turn from a handler that hangs.
final class GroupWorker: Sendable {
  /// A handler that has lost its turn, and has not returned.
  struct Overdue: Sendable {
    let record: RecordName?
    let since: NIODeadline
  }

  private struct State {
    var progress: TurnProgress?
    /// Identifies the current record or batch.
    var serial: Int = 0
    var overdue: Overdue?
    /// Calls for work up to this one may come late, and have no effect.
    var lastOverdueSerial: Int = -1
    var terminator: (serial: Int, body: @Sendable () -> String)?
  }

  private let driver: MemberDriver
  /// Whether another worker takes its place once it is overdue. A loop goes on instead.
  private let isReplaceable: Bool
  private let addsTraceHeaders: Bool
  private let state: Mutex<State> = Mutex(State())

  init(_ driver: MemberDriver, isReplaceable: Bool) {
    self.driver = driver
    self.isReplaceable = isReplaceable
    addsTraceHeaders = driver.client.configuration.addsTraceHeaders
  }

  var overdue: Overdue? { state.withLock { $0.overdue } }
  var turn: GroupTurn? { state.withLock { $0.progress?.grant.turn } }

  // MARK: - Turns

  /// Counts the current record as handled, unless it has failed, and returns the next one; nil at the worker's end.
  func next(isolation actor: isolated (any Actor)?) async throws(DistlogError) -> GroupWork? {
    if !Task.isCancelled, let work = try nextInTurn() { return work }
    return try await nextTurn(isBatch: false, isolation: actor)?.first
  }

  private func nextInTurn() throws(DistlogError) -> GroupWork? {
    let interruptions: Int = driver.interruptions.load(ordering: .relaxed)
    do {
      return try state.withLock { state throws(DistlogError) in
        guard state.progress?.advance(interruptions: interruptions) == true,
          let number = state.progress?.current.lowerBound
        else { return nil }
        state.serial += 1
        return try state.progress?.work(number, of: self, serial: state.serial)
      }
    } catch {
      throw endMember(error)
    }
  }

  /// Ends the current turn, and returns the first record of the next one, or all of them.
  func nextTurn(
    isBatch: Bool, isolation actor: isolated (any Actor)?
  ) async throws(DistlogError) -> [GroupWork]? {
    endTurn(.returned)
    let wasOverdue: Bool = state.withLock { $0.overdue.take() != nil }
    guard !(wasOverdue && isReplaceable), let grant = try await driver.nextTurn() else {
      return nil
    }
    let progress: TurnProgress = TurnProgress(grant, isBatch: isBatch)
    let serial: Int = state.withLock { state in
      state.progress = progress
      return state.serial
    }
    do {
      return try progress.current.map { number throws(DistlogError) in
        try progress.work(number, of: self, serial: serial)
      }
    } catch {
      throw endMember(error)
    }
  }

  /// Ends the turn, if there is one.
  func endTurn(_ ending: TurnProgress.Ending) {
    let progress: TurnProgress? = state.withLock { state in
      state.serial += 1
      return state.progress.take()
    }
    if let progress { report(progress, ending) }
  }

  /// Takes the turn from a handler that has exceeded the processing limit, or the timeout of a stop.
  /// A handler that is only slow keeps its record, so that the turn's other slots can be committed and released.
  func takeTurnIfOverdue(_ limits: MemberDriver.Limits, at now: NIODeadline) -> Overdue? {
    let taken: State? = state.withLock { state in
      // Under the lock, so that the turn's end is reported after this part.
      if let event = state.progress?.shrink(at: now) { driver.send(event) }
      guard let since = state.progress?.since,
        now - since >= limits.processing || now >= limits.stop
      else { return nil }
      state.overdue = Overdue(record: state.progress?.firstRecord, since: now)
      state.lastOverdueSerial = state.serial
      defer { (state.progress, state.serial) = (nil, state.serial + 1) }
      return state
    }
    guard let taken, let progress = taken.progress else { return nil }
    let detail: String = taken.terminator.map { $0.serial == taken.serial ? $0.body() : "" } ?? ""
    if now - progress.since >= limits.processing {
      let text: String =
        "the handler has exceeded the processing limit of \(DurationText.exact(Duration(limits.processing)))"
      report(progress, .timedOut(RecordFailure(text + detail)))
    } else {
      driver.client.warnings.say(
        "\(progress.firstRecord?.description ?? "a record") was not finished when the member had to stop, and comes again"
      )
      report(progress, .interrupted)
    }
    return taken.overdue
  }

  private func report(_ progress: consuming TurnProgress, _ ending: TurnProgress.Ending) {
    let (report, events): (GroupTurn.Report, [GroupMember.Event]) = progress.end(ending)
    for event in events { driver.report(event) }
    driver.send(.turnEnded(progress.grant.turn, report))
  }

  private func endMember(_ error: DistlogError) -> DistlogError {
    let named: DistlogError = error.naming(
      state.withLock { $0.progress?.firstRecord }, inGroup: driver.group)
    driver.send(.stop(awaitsTurns: true, named))
    endTurn(.interrupted)
    return named
  }

  // MARK: - The handler's calls

  func produce(_ record: Record, to log: String, partitioner: Partitioner?, for work: GroupWork) {
    let output: Record = addsTraceHeaders ? record.withTraceContext() : record
    change(work) { $0.progress?.produce(output, to: log, partitioner: partitioner, for: work) }
  }

  func done(_ work: GroupWork) { change(work) { $0.progress?.markDone(work.number) } }

  func fail(_ work: GroupWork, _ failure: RecordFailure) {
    change(work) { $0.progress?.stop(at: work.number, failure) }
  }

  func whenOverdue(_ work: GroupWork, _ body: @escaping @Sendable () -> String) {
    if !change(work, { $0.terminator = (work.serial, body) }) { _ = body() }
  }

  /// Returns false if the work is overdue.
  @discardableResult
  private func change(
    _ work: GroupWork, caller: StaticString = #function, _ body: (inout State) -> Void
  ) -> Bool {
    state.withLock { state in
      guard work.serial > state.lastOverdueSerial else { return false }
      precondition(
        work.serial == state.serial,
        "\(caller) after the end of the work on offset \(work.record.offset)")
      body(&state)
      return true
    }
  }
}
