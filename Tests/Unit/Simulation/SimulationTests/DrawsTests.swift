import Mutants
import Simulator
import Testing

/// No test here runs a cluster. `distlog-sim --cover` shows that the runs also meet what they draw.
@Suite struct DrawsTests {
  private let defaultSeeds: [Draws] = (1...100).map { Draws(Simulation.Options(seed: $0)) }

  @Test func `the default seeds draw every profile, with three and with five voters`() {
    for profile in Profile.withFaults {
      let seeds: [UInt64] = defaultSeeds.filter { $0.profile == profile }.map(\.seed)
      #expect(Set(seeds.map { Simulation.Options(seed: $0).nodes }) == [3, 5], "\(profile)")
    }
  }

  @Test(arguments: Feature.allCases)
  func `the default seeds have runs with and without each feature`(_ feature: Feature) {
    #expect(defaultSeeds.contains { $0.has(feature) })
    #expect(defaultSeeds.contains { !$0.has(feature) })
  }

  @Test func `fixed features leave only those that the profile always has`() {
    var options = Simulation.Options(seed: 1)
    options.profile = .compaction
    options.faults = .trims
    options.features = [.sweeps, .schedules]
    #expect(Draws(options).features == [.namedLogs, .packs, .sweeps])
  }

  @Test func `a mutant's runs have what it needs, whatever the seed`() {
    for mutant in Mutant.allCases {
      let needs: Mutant.Needs = mutant.needs
      #expect(needs.faults.map(needs.profile.mayBorrow) ?? true, "\(mutant)")
      for seed: UInt64 in 1...20 {
        var options = Simulation.Options(seed: seed)
        options.mutant = mutant
        #expect(needs.features.allSatisfy(Draws(options).has), "\(mutant), seed \(seed)")
      }
    }
  }
}
