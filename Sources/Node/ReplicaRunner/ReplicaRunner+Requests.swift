package import ClusterProtocol
import Maintenance
package import ReplicaAccess
package import LogState
package import Raft
import CommitLog
package import Replication
package import NIOCore

/// Requests to the replicated log. They can be made on any thread.
extension ReplicaRunner {
  /// Appends the requests of a batch. When their outcome is known, the batch goes back to the event loop that filled
  /// it, which answers them. Any thread.
  package func append(_ batch: AppendBatch) {
    guard eventLoop.inEventLoop else { return eventLoop.execute { self.append(batch) } }
    guard !isStopping else {
      batch.refuse(.draining)
      return carryOut([.answer(batch, term: 0)])
    }
    carryOut(replica.append(batch, at: Self.now()))
    endTurnSoon()
  }

  /// Runs a command and returns its outcome. By then, `status` includes the command's effect.
  /// - Parameter rights: the caller's authorization; nil for commands of the server itself.
  package func request(_ command: Command, by rights: CallRights?) async -> CommandOutcome {
    let outcome = await queue(by: rights) { [self] id in
      step { replica.request(command, id: id, at: $0) }
    }
    switch (command, outcome) {
    // These commands have not changed the status.
    case (.initProducer, _), (.newProducerID, _), (.changeCursor, _), (.changeLog, _),
      (.coordinated, _), (_, .refused(.caller)):
      break
    // `wait` publishes the status that includes the change.
    default: await wait { _ in true }
    }
    return outcome
  }

  /// Like `request`, without a task, for a command that does not change the status.
  /// - Parameter done: is called in the middle of the replica's work, so it may only pass the outcome on.
  /// - Returns: what cancels the command, unless it has started.
  package func submit(
    _ command: Command, by rights: CallRights?,
    then done: @escaping @Sendable (CommandOutcome) -> Void
  ) -> @Sendable () -> Void {
    let queued = QueuedCommand(rights) { [self] id in
      step { replica.request(command, id: id, at: $0) }
    }
    queued.caller = .init(answer: done)
    onLoop { [self] in requests.enqueue(queued) }
    return { [self] in onLoop { [self] in requests.cancel(queued) } }
  }

  private func onLoop(_ body: @escaping @Sendable () -> Void) {
    if eventLoop.inEventLoop { body() } else { eventLoop.execute(body) }
  }

  /// Calls `begin` on the event loop when the command may start, and returns its outcome. Callers take turns; commands
  /// of the server itself start at once. A command does not start if its task is cancelled or its caller not
  /// authorized.
  private func queue(
    by rights: CallRights?, _ begin: @escaping @Sendable (UInt64) -> Void
  ) async -> CommandOutcome {
    let command = QueuedCommand(rights, begin: begin)
    return await withTaskCancellationHandler {
      await withCheckedContinuation { caller in
        eventLoop.execute { [self] in
          command.caller = .init { caller.resume(returning: $0) }
          requests.enqueue(command)
        }
      }
    } onCancel: {
      eventLoop.execute { [self] in requests.cancel(command) }
    }
  }

  /// Removes all records before `offset`, which must not be greater than `committedEnd`.
  package func truncate(before offset: UInt64, by rights: CallRights?) async -> CommandOutcome {
    var start = replica.disk.maintenance.starts.logStart(at: offset, applied: status.appliedIndex)
    if !logs.groups.isEmpty, offset <= logs.defaultEnd {
      if let end = try? LogReader(log: log, reach: .disk).deletedEnd(before: offset, of: nil) {
        start.deletedEnd = end
      } else if logs.groups.all.contains(where: {
        $0.source.log == nil && $0.source.contains(GroupSource.defaultLog)
      }) {
        // The entries stay until retention has looked it up.
        start.index = 0
      }
    }
    return await request(.moveStart(start), by: rights)
  }

  /// Transfers leadership to `node` or, if `node` is nil, to the voter with the most complete log. Returns when another
  /// server leads, or after `limit`.
  /// - Returns: why the caller may not do this; nil if it may, even if no other server has taken over.
  @discardableResult package func transferLeadership(
    to node: NodeID? = nil, within limit: TimeAmount, by rights: CallRights?
  ) async -> CallerRefusal? {
    let outcome = await queue(by: rights) { [self] id in
      step { replica.transferLeadership(to: node, at: $0) }
      let hasBegun = replica.core.isHandingOver
      requests.resolve(command: id, hasBegun ? .done : .refused(.raft(.notReady)))
    }
    if case .refused(.caller(let refusal)) = outcome { return refusal }
    if outcome == .done { await wait(within: limit) { $0.role != .leader && $0.leader != nil } }
    return nil
  }

  /// Asks the leader where the committed records end, for a linearizable read.
  /// - Parameter done: gets that offset when this server has all records below it, or nil if no leader could be asked. It is
  ///   called in the middle of the replica's work, so it may only pass that on.
  package func linearizableEnd(then done: @escaping @Sendable (UInt64?) -> Void) {
    let mark = forwarded.mark
    onLoop { [self] in
      // A new leader answers only after its first commit, which must not be awaited while space lacks.
      if !replica.core.hasCommittedInTerm, replica.spaceShortage != nil { return done(nil) }
      let reader = PendingRequests.Reader { [self] end in
        if end != nil { forwarded.caughtUp(with: mark) }
        done(end)
      }
      guard let id = requests.add(reader) else { return }
      step { replica.handle(.read(id: id), at: $0) }
    }
  }

  /// The cursor as of the last applied log entry; nil if there is none. Any thread.
  /// - Parameter log: id of a named log; 0 for the default log.
  package func cursor(named name: String, of log: UInt64 = 0) async -> CursorState? {
    (try? await eventLoop.submit { [self] in replica.applied.cursors[name, of: log] }.get()) ?? nil
  }

  /// The first cursors after the name `after` whose names start with `prefix`. Any thread.
  package func cursors(_ prefix: String, after: String, of log: UInt64 = 0, limit: Int) async
    -> [CursorState]
  {
    await readState { $0.cursors.page(prefix, after: after, of: log, limit: limit) } ?? []
  }

  /// The first cursors of each of these logs. Any thread.
  package func cursors(of logs: [UInt64], limit: Int) async -> [[CursorState]] {
    let pages = eventLoop.submit { [self] in
      logs.map { replica.applied.cursors.page("", after: "", of: $0, limit: limit) }
    }
    return (try? await pages.get()) ?? logs.map { _ in [] }
  }

  /// All cursors as of the last applied log entry, by name. Any thread.
  package func cursors() async -> [CursorState] {
    await readState { $0.cursors }?.sorted ?? []
  }

  /// Takes a part of the state as of the last applied log entry; nil if the server has stopped. Any thread.
  /// - Parameter read: runs on the event loop, so it must be quick.
  package func readState<Value: Sendable>(_ read: @escaping @Sendable (ReplicatedState) -> Value)
    async -> Value?
  {
    try? await eventLoop.submit { [self] in read(replica.applied) }.get()
  }

  /// The newest committed users and stored rules that this server knows; nil if it has stopped. Any thread.
  package func committedAccess() async -> AccessTable? {
    try? await eventLoop.submit { [self] in replica.access }.get()
  }

  /// The failure to report to the caller of a command; nil if the command succeeded.
  package func failure(of outcome: CommandOutcome) -> LogFailure? {
    switch outcome {
    case .done, .producer, .cursor, .log, .coordinated: return nil
    case .refused(.log(let refusal)): return .log(refusal)
    case .unknown(let term, let index): return .leadershipLost(term: term, index: index)
    case .refused(.disk(let error)): return LogFailure(of: error)
    case .refused(.diskFull):
      if let text = status.spaceShortage { return .majorityLacksSpace(text) }
      return status.diskFullError.map { LogFailure(of: $0) } ?? .diskFull(file: "the log")
    case .refused(.caller(let refusal)): return .caller(refusal)
    case .refused(.raft), .refused(.featureLevel), .refused(.membership), .refused(.cursor),
      .refused(.coordinated):
      return changeRefusal
    }
  }

  /// Why this server cannot accept changes: another server leads, no leader is known, or its disk has failed.
  package var changeRefusal: LogFailure {
    let status = status
    guard let leader = status.leaderEntry, leader.id != id else {
      return status.diskFailure.map { .fenced(reason: "\($0)") } ?? .noLeader
    }
    return .notLeader(id: leader.name, address: leader.address, term: status.term)
  }
}
