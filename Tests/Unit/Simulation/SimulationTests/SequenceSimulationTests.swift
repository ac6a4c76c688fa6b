import Simulator
import Testing

@Suite struct SequenceSimulationTests {
  @Test(.inSimulatorBuild)
  func `Kafka's producers store each batch once under faults, the same way for the same seed`() {
    var options = Simulation.Options(seed: 6)
    (options.duration, options.profile) = (8_000_000_000, .producers)
    var (first, second) = (Simulation(options), Simulation(options))
    let verdict = first.run()
    #expect(verdict.breach == nil && verdict.sequencedBatches > 20, "\(verdict)")
    #expect(second.run().description == verdict.description)
  }
}
