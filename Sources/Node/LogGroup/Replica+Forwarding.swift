package import ClusterProtocol
import GRPCWire
package import Raft

/// What became of append requests that were passed on to the leader.
package enum ForwardResult: Sendable {
  case answered(ForwardedOutcomes)
  /// The leader has not handled them: there was no connection, or it was starting or stopping.
  case notWritten
  /// The connection was lost before the answer came. The leader may have written them.
  case unknown
  /// The leader refuses to append for other servers, for example because it has an earlier version.
  case refused
}

/// What a server that does not lead does with append requests: it passes them on to the leader. Clients can so write to
/// any server, and need not know the leader.
extension Replica {
  enum AppendPath: Equatable {
    /// This server leads, and writes the requests to its log.
    case log
    case leader(NodeID)
    /// No server leads at the moment. Until this time, the requests wait for the next leader.
    case wait(until: Instant)
    case refusal(LogFailure)
  }

  /// How long requests wait for a leader, in nanoseconds. Less than 5 s by default, after which a change of the access
  /// rules must apply to all requests.
  package var longestElection: UInt64 { 8 * settings.raft.electionTimeout.upperBound }

  /// What happens to queued requests, the first of which arrived at `oldest`.
  func appendPath(since oldest: Instant) -> AppendPath {
    if let error = diskQueue.failure {
      // Clients need the address of the new leader more than the disk error, which is in the server's log.
      return .refusal(leaderFailure ?? .fenced(reason: "\(error)"))
    }
    if core.role == .leader {
      if core.canPropose { return admitsNextWrite ? .log : .refusal(diskFullFailure) }
    } else if !core.membership.contains(id) || leaderAbsence != nil {
      return .refusal(leaderFailure ?? .noLeader)
    }
    let end = max(oldest, appends.lastAnswer) + longestElection
    guard now < end else { return .refusal(leaderFailure ?? .noLeader) }
    if core.role != .leader, let leader = core.leader { return .leader(leader) }
    return .wait(until: end)
  }

  func forwardQueued(to leader: NodeID) {
    var write = appends.takeNextWrite()
    var message = ForwardedAppends()
    var callers: [ObjectIdentifier: UInt32] = [:]
    for batch in write.batches {
      batch.writtenAt = now.nanoseconds
      batch.wasForwarded = true
      let before = message.requests.count
      batch.forward(in: &message, maxBytes: settings.forwardBytes, &callers)
      if message.requests.count > before { message.traces += batch.traces.map(\.text) }
    }
    write.forwarded = message.requests.count
    let number = appends.addForwarded(write)
    if message.requests.isEmpty { return take(.answered(ForwardedOutcomes()), of: number) }
    effects.append(.forward(message, number: number, to: leader))
  }

  /// Handles the result of the effect `forward` with this number.
  package func forwarded(
    _ number: UInt64, _ result: ForwardResult, at now: Instant
  ) -> [ReplicaEffect] {
    within(now) { take(result, of: number) }
  }

  private func take(_ result: ForwardResult, of number: UInt64) {
    // If the leader has changed since, the requests were answered then.
    guard var write = appends.takeForwarded(number) else { return }
    switch result {
    case .answered(let answers) where answers.outcomes.count == write.forwarded:
      var outcomes = answers.outcomes[...]
      for batch in write.batches { batch.settle(&outcomes) }
      write.term = answers.term
      let isFromNonLeader = answers.outcomes.contains { $0.failure?.isFromNonLeader == true }
      if !isFromNonLeader { appends.answered(at: now) }
      guard write.batches.allSatisfy(\.isSettled) else {
        return putBack(write, isFromNonLeader ? appends.nextPause : 0)
      }
      answer(write)
    case .notWritten: putBack(write, appends.nextPause)
    case .unknown where core.mutant == .forwardsAgain: putBack(write, 0)
    case .refused: fail(write, leaderFailure ?? .noLeader)
    case .answered, .unknown: fail(write, Self.lostLeader)
    }
  }

  private func putBack(_ write: AppendQueue.Write, _ pause: UInt64) {
    appends.putBack(write, until: now + pause)
  }

  private static var lostLeader: LogFailure {
    .outcomeUnknown(reason: "the connection to the leader was lost, or another server leads now")
  }

  private func fail(_ write: AppendQueue.Write, _ failure: LogFailure) {
    for batch in write.batches { batch.refuse(failure) }
    answer(write)
  }

  /// Answers the requests that were passed on to an earlier leader: nobody waits for a server that may be frozen.
  func failForwarded() {
    for write in appends.takeForwarded() { fail(write, Self.lostLeader) }
  }

  /// Rejects the queued requests of other servers when this one does not lead. They pass them on to the next leader.
  func refuseFromOthers() {
    for batch in appends.takeFromOthers() { refuse(batch, .noLeader) }
  }
}
