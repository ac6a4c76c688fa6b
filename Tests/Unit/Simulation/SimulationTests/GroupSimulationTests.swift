import Mutants
import Raft
import Simulator
import Testing

@Suite struct GroupSimulationTests {
  private func run(_ seed: UInt64, _ profile: Profile, _ mutant: Mutant? = nil)
    -> Simulation.Verdict
  {
    var options = Simulation.Options(seed: seed)
    (options.duration, options.profile, options.mutant) = (8_000_000_000, profile, mutant)
    var simulation = Simulation(options)
    return simulation.run()
  }

  @Test(.inSimulatorBuild, arguments: [Profile.groups, .history])
  func `a consumer group works under faults, the same way for the same seed`(_ profile: Profile) {
    let verdict = run(6, profile)
    #expect(verdict.breach == nil && verdict.groupOutputs > 20, "\(verdict)")
    #expect(run(6, profile).description == verdict.description)
  }

  @Test(
    .inSimulatorBuild,
    arguments: [
      (Mutant.groupIgnoresEpoch, "two owners"), (.groupIgnoresStart, "out of order"),
      (.groupRepeatAppends, "not once"), (.groupSkipsOnTakeover, "skipped"),
      (.groupRedrivesTwice, "not redriven once"), (.groupIgnoresPause, "not paused"),
    ])
  func `each guarantee of a group has a mutant that violates it`(
    _ mutant: Mutant, _ breach: String
  ) {
    #expect(
      (1...20).contains { run($0, .groups, mutant).breach?.contains(": \(breach): ") == true })
  }

  @Test func `a group of Kafka clients works under faults`() {
    let verdict = run(1, .groups)
    #expect(verdict.breach == nil && verdict.kafkaOffsets > 4, "\(verdict)")
  }

  @Test(
    .inSimulatorBuild,
    arguments: [
      (Mutant.offsetsIgnoreGeneration, "not fenced"),
      (.generationBeforeCommit, "not committed"),
      (.rebalanceEndsEarly, "two owners"), (.failoverEndsSessions, "removed early"),
      (.offsetsExpireByTimeOfDay, "expired early"),
    ])
  func `each guarantee of a group of Kafka clients has a mutant that violates it`(
    _ mutant: Mutant, _ breach: String
  ) {
    let seeds = stride(from: UInt64(1), to: 40, by: 2)
    let profile: Profile = mutant == .offsetsExpireByTimeOfDay ? .clocks : .groups
    #expect(seeds.contains { run($0, profile, mutant).breach?.contains(": \(breach): ") == true })
  }
}
