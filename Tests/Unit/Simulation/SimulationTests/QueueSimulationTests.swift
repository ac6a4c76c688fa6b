import Simulator
import Testing

@Suite struct QueueSimulationTests {
  @Test(.inSimulatorBuild, arguments: [Profile.all, .history])
  func `queues work under faults, the same way for the same seed`(_ faults: Profile) {
    let options = Simulation.Options(.queues, under: faults, with: .schedules, seed: 4, seconds: 6)
    let verdict = options.run()
    #expect(verdict.breach == nil && verdict.jobs > 20 && verdict.comparisons > 5, "\(verdict)")
    #expect(options.run().description == verdict.description)
  }
}
