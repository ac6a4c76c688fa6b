import Simulator
import Testing

@Suite struct BucketSimulationTests {
  /// About one run in six has such a snapshot, so this goes on until the first, whatever the traces are.
  @Test(.inSimulatorBuild)
  func `a follower's snapshot skips the entries that the leader has evicted`() {
    let found = (1...60 as ClosedRange<UInt64>).first { seed in
      var options = Simulation.Options(
        .bucket, under: .trims, with: .eviction, seed: seed, seconds: 10)
      options.nodes = 3
      let verdict = options.run()
      #expect(verdict.breach == nil, "\(verdict)")
      return verdict.skips > 0
    }
    #expect(found != nil)
  }
}
