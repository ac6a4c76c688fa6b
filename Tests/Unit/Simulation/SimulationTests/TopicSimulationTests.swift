import Simulator
import Testing

@Suite struct TopicSimulationTests {
  @Test(.inSimulatorBuild)
  func `topics come, grow and go under faults, and retention trims what no group holds`() {
    let verdicts = (1...3).map {
      Simulation.Options(.topics, under: .trims, seed: $0, seconds: 10).run()
    }
    #expect(verdicts.allSatisfy { $0.breach == nil }, "\(verdicts)")
    #expect(verdicts.contains { $0.partitionTrims > 0 }, "\(verdicts)")
  }
}
