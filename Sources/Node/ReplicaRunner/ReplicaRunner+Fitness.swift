import ReplicaAccess
package import Replication
package import NIOCore
package import Raft

/// Asks the replica what the servers are fit for.
extension ReplicaRunner {
  /// As in `Replica`; the first step of a stop. A leader that hands over waits for its successor, but not longer than `limit`.
  package func retire(within limit: TimeAmount) async {
    let handsOver: Bool = await onLoop { [self] in
      step { replica.retire(at: $0) }
      if !isStopping { publish() }
      return replica.core.isHandingOver
    }
    if handsOver { await wait(within: limit) { $0.role != .leader && $0.leader != nil } }
  }

  /// Why a member is not fit for `duty`, as far as this leader knows; nil if it is.
  /// - Parameter patience: how long it may take to become so, as after its start.
  package func obstacle(
    of node: NodeID, to duty: Fitness.Duty, patience: Duration
  ) async -> Fitness.Condition? {
    await poll(for: patience) { [self] in replica.fitness(of: node).allows(duty) }
    return await onLoop { [self] in replica.fitness(of: node).obstacle(to: duty) }
  }

  /// A new leader knows no fit voter until they have answered a heartbeat.
  package func awaitSuccessor(within limit: Duration) async {
    await poll(for: limit) { [self] in replica.core.successor != nil || replica.core.voters == [id]
    }
  }

  /// On the leader: the followers whose disks hang or have failed. Call on the event loop.
  var sickFollowers: Set<NodeID> {
    guard replica.core.role == .leader else { return [] }
    return Set(
      replica.core.voters.lazy.filter { [core = replica.core] in
        core.fitness(of: $0).has(.diskFailed) || core.fitness(of: $0).has(.diskHangs)
      })
  }

  /// Those of `nodes` that pass a `WriteTest`.
  package func storing(among nodes: Set<NodeID>) async throws(CommandRefusal) -> Set<NodeID> {
    let begun: Result<WriteTest, CommandRefusal> = await onLoop { [self] in
      guard !isStopping else { return .failure(.raft(.notLeader(nil))) }
      let (test, effects) = replica.beginWriteTest(at: Self.now())
      step { _ in effects }
      return test
    }
    let test: WriteTest = try begun.get()
    while await pause() {
      let passed: Set<NodeID>? = await onLoop { [self] in
        isStopping ? [] : replica.result(of: test, among: nodes, at: Self.now())
      }
      if let passed { return passed }
    }
    return []
  }

  private func poll(for limit: Duration, until isDone: @escaping @Sendable () -> Bool) async {
    let end: ContinuousClock.Instant = .now + limit
    while await !onLoop(isDone), isLeader, .now < end, await pause() {}
  }

  /// Returns false if the task is cancelled.
  private func pause() async -> Bool { (try? await Task.sleep(for: .milliseconds(10))) != nil }
}
