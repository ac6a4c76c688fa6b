import Simulator
import Testing

@Suite struct GroupSimulationTests {
  @Test(.inSimulatorBuild, arguments: [Profile.groups, .history])
  func `a consumer group works under faults, the same way for the same seed`(_ profile: Profile) {
    let options = Simulation.Options(profile, under: .all, seed: 6)
    let verdict = options.run()
    #expect(verdict.breach == nil && verdict.groupOutputs > 20, "\(verdict)")
    #expect(options.run().description == verdict.description)
  }

  @Test func `a group of Kafka clients works under faults`() {
    let verdict = Simulation.Options(.groups, under: .all, with: .kafkaGroup, seed: 2).run()
    #expect(verdict.breach == nil && verdict.kafkaOffsets > 4, "\(verdict)")
  }
}
