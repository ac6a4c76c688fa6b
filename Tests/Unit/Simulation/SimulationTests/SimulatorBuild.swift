import Mutants
import Simulator
import Testing

extension Trait where Self == ConditionTrait {
  /// For tests that need mutants or many runs. Only CI's build has mutants, and it is optimized.
  static var inSimulatorBuild: Self {
    .disabled(if: Mutant.available.isEmpty, "`make ci` runs it")
  }
}

extension Simulation.Options {
  /// A short run with only the features that are named, so that no other draw changes it.
  init(
    _ profile: Profile, under faults: Profile? = nil, with features: Feature..., seed: UInt64,
    seconds: UInt64 = 8
  ) {
    self.init(seed: seed)
    self.profile = profile
    self.faults = faults
    self.features = features
    duration = seconds * 1_000_000_000
  }

  func run() -> Simulation.Verdict {
    var simulation = Simulation(self)
    return simulation.run()
  }
}
