package import Mutants

/// Everything that determines a run: the seed of all random decisions, the plan and the options. Stored as a JSON file.
package struct Case: Codable, Equatable, Sendable {
  package var seed: UInt64
  /// Number of voters. In some plans, the cluster starts with one voter and grows to this number.
  package var nodes: Int
  /// Length of the run in simulated nanoseconds.
  package var duration: UInt64
  package var profile: Profile
  package var faults: Profile
  package var features: [Feature]
  package var mutant: Mutant?
  package var ignoresSync: Bool
  package var plan: Plan

  /// Captures the run that `options` describe. Without a plan in `options`, the seed determines the plan.
  package init(_ options: Simulation.Options) {
    let simulation = Simulation(options)
    seed = options.seed
    nodes = options.nodes
    duration = options.duration
    profile = simulation.draws.profile
    faults = simulation.draws.faults
    features = simulation.draws.features
    mutant = options.mutant
    ignoresSync = options.ignoresSync
    plan = simulation.plan
  }

  package var options: Simulation.Options {
    var options = Simulation.Options(seed: seed)
    options.nodes = nodes
    options.duration = duration
    options.profile = profile
    options.faults = faults
    options.features = features
    options.mutant = mutant
    options.ignoresSync = ignoresSync
    options.plan = plan
    return options
  }

  package func run() -> Simulation.Verdict {
    var simulation = Simulation(options)
    return simulation.run()
  }
}
