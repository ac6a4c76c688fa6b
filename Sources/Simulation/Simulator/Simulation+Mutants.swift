import Mutants
import Replication
import Raft

extension Simulation {
  /// Makes the mutants that need no code in the server: they drop, repeat or reorder its answers.
  func mutated(_ effects: [ReplicaEffect], of node: Int) -> [ReplicaEffect] {
    var answers: [ReplicaEffect] { effects.filter(\.isAnswer) }
    var others: [ReplicaEffect] { effects.filter { !$0.isAnswer } }
    if Mutant.answersTwice.isOn { return effects + answers.suffix(1) }
    if Mutant.answersOutOfOrder.isOn { return others + answers.reversed() }
    if Mutant.answersForgotten.isOn, let replica = nodes[node].replica {
      return replica.core.commit % 16 == 0 ? others : effects
    }
    return effects
  }
}

extension ReplicaEffect {
  fileprivate var isAnswer: Bool { if case .answer = self { true } else { false } }
}
