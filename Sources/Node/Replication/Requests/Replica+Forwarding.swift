import ClusterProtocol
import LogState
package import Raft

/// Routes append requests between `AppendQueue` and `Forwarder`.
extension Replica {
  /// As in `ReplicaSettings`.
  package var longestElection: UInt64 { settings.longestElection }

  /// What happens to queued requests, the first of which arrived at `oldest`.
  func appendPath(since oldest: Instant) -> AppendPath {
    if let error = diskQueue.failure {
      // Clients need the address of the new leader more than the disk error, which is in the server's log.
      return .refusal(leaderFailure ?? .fenced(reason: "\(error)"))
    }
    if core.role == .leader {
      if core.canPropose {
        return admitsNextWrite || awaitsRelease ? .log : .refusal(diskFullFailure)
      }
    } else if !core.membership.contains(id) || leaderAbsence != nil {
      return .refusal(leaderFailure ?? .noLeader)
    }
    // A leader below the floor may misread requests that it has not validated itself. Clients get its address instead.
    let forwards: Bool = core.role != .leader && applied.featureLevel >= settings.floor
    return forwarder.path(since: oldest, leader: forwards ? core.leader : nil, at: now)
      ?? .refusal(leaderFailure ?? .noLeader)
  }

  func forwardQueued(to leader: NodeID) {
    let (message, number) = forwarder.send(appends.takeForLeader(), at: now)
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
    switch forwarder.settle(number, result, refusal: leaderFailure ?? .noLeader, at: now) {
    case nil: break
    case .answer(let write): answer(write)
    case .retry(let write): appends.putBack(write)
    }
  }

  /// The answers of a leader that has handed over may arrive after the new term does. Nobody waits for one that has been
  /// silent for an election timeout: it may be frozen.
  func awaitEarlierLeader() {
    forwarder.leaderChanged(
      waitsUntil: core.lastLeaderContact + settings.raft.electionTimeout.lowerBound)
    failForwarded(through: now)
  }

  func failForwarded(through time: Instant = .never) {
    for write in forwarder.abandon(through: time) { answer(write) }
  }

  /// Rejects the queued requests of other servers and of Kafka's clients when this one does not lead. They find the next leader.
  func refuseFromOthers() {
    for batch in appends.takeFromOthers() { refuse(batch, .noLeader) }
  }
}
