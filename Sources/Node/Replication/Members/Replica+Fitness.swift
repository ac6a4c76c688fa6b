import CommitLog
import LogState
import Mutants
package import Raft

/// Adds what Raft does not know to the fitness of the servers (rule 60).
extension Replica {
  package var fitness: Fitness {
    let lacksAnswered: Bool = hasUnwrittenAnswers && answeredAhead == nil
    let catchUp: CatchUp = catchUp
    return core.fitness.with(.incomplete, if: !catchUp.isComplete)
      .with(.catchingUp, if: catchUp.isSnapshot)
      .with(.stale, if: lacksAnswered || diskQueue.isLeftBehind)
      .with(.belowFloor, if: latest.featureLevel < settings.floor && core.membership.contains(id))
  }

  /// On the leader, for any member.
  package func fitness(of node: NodeID) -> Fitness {
    guard node == id else { return core.fitness(of: node).with(.full, if: cannotCatchUp(node)) }
    return Mutant.incompleteCountsAsUp.isOn ? .init() : core.counted(fitness)
  }

  /// Call when the server's stop begins. From then on it does not lead, if another server can.
  package func retire(at now: Instant) -> [ReplicaEffect] { handle(.stopping, at: now) }

  package func beginWriteTest(at now: Instant)
    -> (test: Result<WriteTest, CommandRefusal>, effects: [ReplicaEffect])
  {
    do throws(CommandRefusal) { try requireLeadership() } catch { return (.failure(error), []) }
    let effects: [ReplicaEffect] = within(now) { submit(control(.noOperation, [])) }
    let test = WriteTest(
      term: core.hard.term, round: core.round, index: core.log.lastIndex, began: self.now)
    return (.success(test), effects)
  }

  /// As in `WriteTest`.
  package func result(of test: WriteTest, among nodes: Set<NodeID>, at now: Instant)
    -> Set<NodeID>?
  {
    if Mutant.removesWithoutWriteTest.isOn { return nodes }
    return test.result(
      among: nodes, core, slowDisk: settings.slowDisk, at: now, fitness: fitness(of:))
  }
}
