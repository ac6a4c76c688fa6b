import Mutants
import Raft
import Simulator
import Testing

@Suite struct TopicSimulationTests {
  private func run(_ seed: UInt64, _ mutant: Mutant? = nil) -> Simulation.Verdict {
    var options = Simulation.Options(seed: seed)
    (options.duration, options.profile, options.mutant) = (10_000_000_000, .topics, mutant)
    return Case(options).run()
  }

  @Test(.inSimulatorBuild)
  func `topics come, grow and go under faults, and retention trims what no group holds`() {
    let verdicts = (1...3).map { run($0) }
    #expect(verdicts.allSatisfy { $0.breach == nil }, "\(verdicts)")
    #expect(verdicts.contains { $0.partitionTrims > 0 }, "\(verdicts)")
  }

  @Test(.inSimulatorBuild)
  func `the simulator detects retention that overtakes a Kafka group without an offset`() {
    #expect(
      (1...20).contains { run($0, .onlyOffsetsHold).breach?.contains(": not held: ") == true })
  }
}
