import Mutants
import Raft
import Simulator
import Testing

/// Mutants are deliberate bugs that break one rule each. `make ci` runs them all with `distlog-sim
/// --mutants`.
@Suite struct MutantTests {
  @Test(.inSimulatorBuild)
  func `a failing plan is reduced to a few steps that fail in the same way`() throws {
    func options(_ seed: UInt64) -> Simulation.Options {
      var options = Simulation.Options(seed: seed)
      options.nodes = 3
      options.duration = 6_000_000_000
      options.profile = .crash
      options.mutant = .acknowledgedBeforeSync
      return options
    }
    let failing = (1...60 as ClosedRange<UInt64>).lazy.map { Case(options($0)) }.first {
      $0.run().breach != nil
    }
    let whole = try #require(failing)
    let kind = whole.run().kind
    #expect(kind != nil)
    var shrinker = Shrinker { $0.run().kind == kind }
    let small = shrinker.shrink(whole)
    #expect(small.plan.steps.count <= 8 && small.plan.steps.count < whole.plan.steps.count)
    #expect(small.run().kind == kind)
    var right = small
    right.mutant = nil
    #expect(right.run().breach == nil, "without the mutant the plan must pass")
  }

  @Test func `a case keeps the faults and features of a mutant that is taken out`() {
    var options = Simulation.Options(seed: 4)
    options.mutant = .snapshotWithoutVectors
    var stored = Case(options)
    stored.mutant = nil
    #expect(Draws(stored.options).description == Draws(options).description)
  }

  @Test func `a case repeats the run that its options give`() {
    var options = Simulation.Options(seed: 4)
    options.nodes = 3
    options.duration = 6_000_000_000
    options.profile = .all
    var simulation = Simulation(options)
    #expect(Case(options).run().traceHash == simulation.run().traceHash)
  }
}
