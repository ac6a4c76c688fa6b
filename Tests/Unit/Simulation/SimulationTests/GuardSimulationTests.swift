import Raft
import Simulator
import Testing

@Suite struct GuardSimulationTests {
  /// Expects that the runs pass, and that each of these things has happened in one of them.
  private func expect(_ events: [String], in profile: Profile, seeds: [UInt64], seconds: UInt64) {
    let verdicts = seeds.map { seed in
      var options = Simulation.Options(seed: seed)
      (options.duration, options.profile) = (seconds * 1_000_000_000, profile)
      return Case(options).run()
    }
    #expect(verdicts.allSatisfy { $0.breach == nil }, "\(verdicts)")
    for event in events {
      #expect(verdicts.contains { $0.counts[event, default: 0] > 0 }, "\(event): \(verdicts)")
    }
  }

  @Test(.inSimulatorBuild)
  func `guarded writes meet each outcome and each fault`() {
    let outcomes = [
      "passed", "duplicate", "keyConflict", "tagConflict", "idConflict", "repeatedID", "beyondEnd",
      "searchAgain", "removed", "recreated", "histories",
    ]
    let faults = [
      "indexRebuilt", "indexDiskFull", "diskFull", "restored", "bucketRead", "openTransaction",
    ]
    expect(outcomes + faults, in: .guards, seeds: [2, 6, 16], seconds: 15)
  }

  @Test(.inSimulatorBuild)
  func `holds end on full disks, and a leader refuses what needs a full follower`() {
    expect(
      ["holdEnded", "removalRefused", "deletionRefused"], in: .holds, seeds: [2, 4], seconds: 16)
  }
}
