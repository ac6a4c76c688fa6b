import Mutants
import Testing

extension Trait where Self == ConditionTrait {
  /// For tests that need mutants or many runs. Only the simulator's own build has mutants, and it is optimized.
  static var inSimulatorBuild: Self {
    .disabled(if: Mutant.available.isEmpty, "`make test-sim` runs it")
  }
}
