import Mutants
import Simulator
import Testing

@Suite struct QueueSimulationTests {
  private func run(_ seed: UInt64, _ mutant: Mutant? = nil) -> Simulation.Verdict {
    var options = Simulation.Options(seed: seed)
    options.duration = mutant == nil ? 6_000_000_000 : 20_000_000_000
    (options.profile, options.mutant) = (mutant?.profile ?? .queues, mutant)
    var simulation = Simulation(options)
    return simulation.run()
  }

  /// The second seed has restores.
  @Test(.inSimulatorBuild, arguments: [4, 10] as [UInt64])
  func `queues work under faults, the same way for the same seed`(_ seed: UInt64) {
    let verdict = run(seed)
    #expect(verdict.breach == nil && verdict.jobs > 20 && verdict.comparisons > 5, "\(verdict)")
    #expect(run(seed).description == verdict.description)
  }

  @Test(
    .inSimulatorBuild,
    arguments: [
      (Mutant.newLeaderSkipsJobs, "left waiting"), (.lostJobKeepsOutputs, "not once"),
      (.repeatTakesNewJobs, "no cause"), (.historyKeepsLeases, "lost"),
      (.jobsDueByLogTime, "early"), (.idsWithoutWindow, "not dropped"),
    ])
  func `a mutant of the queues violates its own guarantee`(_ mutant: Mutant, _ breach: String) {
    let seedsWithRestores = stride(from: UInt64(2), to: 80, by: 8)
    #expect(
      seedsWithRestores.contains { run($0, mutant).breach?.contains(": \(breach): ") == true })
  }

  @Test(
    .inSimulatorBuild,
    arguments: [
      (Mutant.jobEndNeedsSpace, "no space"), (.delaysBeginByClusterTime, "early"),
      (.falseStampsStay, "no progress without faults"),
    ])
  func `full disks and wrong clocks reveal their mutants`(_ mutant: Mutant, _ breach: String) {
    let seeds = (mutant.likelySeed ?? 1)..<40
    #expect(seeds.contains { run($0, mutant).breach?.contains(": \(breach): ") == true })
  }
}
