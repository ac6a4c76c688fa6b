import Mutants
import Raft
import Simulator
import Testing

@Suite struct HistorySimulationTests {
  @Test(.inSimulatorBuild, arguments: [2, 3] as [UInt64])
  func `rule 49: the simulator detects ids that are used again after a restore`(_ seed: UInt64) {
    var options = Simulation.Options(seed: seed)
    options.duration = 6_000_000_000
    options.profile = .history
    #expect(Case(options).run().breach == nil)
    options.mutant = .historyContinues
    #expect(Case(options).run().breach != nil)
  }
}
