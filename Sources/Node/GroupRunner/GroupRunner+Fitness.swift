package import LogGroup
import NIOCore
package import Raft

/// Asks the replica what the servers are fit for. Any thread.
extension GroupRunner {
  /// As in `Replica`. The first step of a stop.
  package func retire() async {
    await onLoop { [self] in
      step { replica.retire(at: $0) }
      if !isStopping { publish() }
    }
  }

  /// Why a member is not fit for `duty`, as far as this leader knows; nil if it is.
  /// - Parameter patience: how long it may take to become so, as after its start.
  package func obstacle(
    of node: NodeID, to duty: Fitness.Duty, patience: Duration = .zero
  ) async -> Fitness.Condition? {
    let end: ContinuousClock.Instant = .now + patience
    while true {
      let found: Fitness.Condition? = await onLoop { [self] in
        replica.fitness(of: node).obstacle(to: duty)
      }
      guard found != nil, isLeader, .now < end, await pause() else { return found }
    }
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

  /// Returns false if the task is cancelled.
  private func pause() async -> Bool { (try? await Task.sleep(for: .milliseconds(10))) != nil }
}
