import Simulator
import Testing

@Suite struct GuardSimulationTests {
  /// Expects that the runs pass, and that each of these things has happened in one of them.
  private func expect(_ events: [String], in runs: [Simulation.Options]) {
    let verdicts: [Simulation.Verdict] = runs.map { $0.run() }
    #expect(verdicts.allSatisfy { $0.breach == nil }, "\(verdicts)")
    for event in events {
      #expect(verdicts.contains { $0.counts[event, default: 0] > 0 }, "\(event): \(verdicts)")
    }
  }

  @Test(.inSimulatorBuild)
  func `guarded writes meet each outcome and each fault`() {
    let outcomes = [
      "passed", "duplicate", "keyConflict", "tagConflict", "idConflict", "repeatedID", "beyondEnd",
      "searchAgain", "removed", "erased", "recreated", "histories",
    ]
    let faults = [
      "indexRebuilt", "indexDiskFull", "diskFull", "restored", "bucketRead", "openTransaction",
    ]
    let runs: [Simulation.Options] = [
      .init(.guards, under: .history, seed: 2, seconds: 15),
      .init(
        .guards, under: .crash, with: .bucket, .eviction, .packsByAge, .busyLogs, seed: 10,
        seconds: 15),
      .init(.guards, under: .space, with: .busyLogs, seed: 16, seconds: 15),
    ]
    expect(outcomes + faults, in: runs)
  }

  @Test(.inSimulatorBuild)
  func `followers and filtered groups get what a full scan finds`() {
    let run: Simulation.Options = .init(
      .guards, under: .crash, with: .filteredReaders, seed: 1, seconds: 10)
    expect(["filtered records"], in: [run])
  }

  @Test(.inSimulatorBuild)
  func `holds end on full disks, and a leader refuses what needs a full follower`() {
    expect(
      ["holdEnded", "removalRefused", "deletionRefused"],
      in: [2, 4].map { Simulation.Options(.holds, seed: $0, seconds: 16) })
  }
}
