import Raft
import Simulator
import Testing

/// Short runs of the simulator. `make sim` runs long ones.
@Suite struct SimulationTests {
  private func options(
    _ seed: UInt64, nodes: Int? = nil, seconds: UInt64 = 8, _ profile: Profile? = nil
  ) -> Simulation.Options {
    var options = Simulation.Options(seed: seed)
    options.nodes = nodes ?? (seed % 2 == 0 ? 3 : 5)
    options.duration = seconds * 1_000_000_000
    options.profile = profile
    return options
  }

  private func run(_ options: Simulation.Options) -> Simulation.Verdict {
    var simulation = Simulation(options)
    return simulation.run()
  }

  @Test(.inSimulatorBuild, arguments: Profile.allCases)
  func `a short run with each fault profile violates no rule`(_ profile: Profile) {
    let verdict = run(options(1, profile))
    #expect(verdict.breach == nil, "\(verdict)")
    #expect(verdict.acknowledged > 100, "\(verdict)")
    #expect(verdict.faults > 0 || profile == .calm, "\(verdict)")
    // Clients send at least 100 append requests per second.
    #expect(verdict.proposed >= 100 * 8, "\(verdict)")
  }

  /// Bugs that these seeds found: a leader without a majority stayed leader because clients read
  /// from it (116, 130, 151); a follower took entries that it had only written for acknowledged
  /// (175, 195); a log started after the known commit index (666); bugs of the simulator (141,
  /// 163). Plans have changed since, so these bugs have their own tests in `ReplicationRuleTests`,
  /// `MemberElectionTests` and `ReplicaTests`.
  @Test(.inSimulatorBuild, arguments: [116, 130, 141, 151, 163, 175, 195, 666] as [UInt64])
  func `seeds that have failed once pass`(_ seed: UInt64) {
    let verdict = run(options(seed))
    #expect(verdict.breach == nil, "\(verdict)")
  }

  /// Bugs that these seeds found with membership changes: clusters that could not elect a leader
  /// (rules 15 and 19), and a final check before a member could accept an unknown leader (1396).
  @Test(.inSimulatorBuild, arguments: [2, 4, 16, 22, 1396] as [UInt64])
  func `seeds that have failed once pass with membership changes`(_ seed: UInt64) {
    let verdict = run(options(seed, .members))
    #expect(verdict.breach == nil, "\(verdict)")
  }

  @Test func `the same seed gives the same run`() {
    let first = run(options(7, .all))
    for _ in 0..<2 { #expect(run(options(7, .all)).traceHash == first.traceHash) }
    #expect(run(options(8, .all)).traceHash != first.traceHash)
  }

  @Test func `the simulator detects a disk that ignores syncs`() {
    let found = (1...10 as ClosedRange<UInt64>).contains { seed in
      var options = options(seed, .crash)
      options.ignoresSync = true
      return run(options).breach != nil
    }
    #expect(found)
  }

  @Test(.inSimulatorBuild)
  func `when the log's start moves, a server that was away gets a snapshot`() {
    let runs = (1...3 as ClosedRange<UInt64>).map { run(options($0, seconds: 12, .trims)) }
    #expect(runs.allSatisfy { $0.breach == nil && $0.trims > 0 && $0.segments > 0 }, "\(runs)")
    #expect(runs.reduce(0) { $0 + $1.snapshots } >= 3, "\(runs)")
    #expect(runs.contains { $0.wipes > 0 }, "\(runs)")
    #expect(runs.reduce(0) { $0 + $1.repeats } > 0, "\(runs)")
  }

  @Test(.inSimulatorBuild)
  func `damaged files of a running server are repaired`() {
    let runs = (1...3 as ClosedRange<UInt64>).map { run(options($0, seconds: 20, .rot)) }
    #expect(runs.allSatisfy { $0.breach == nil }, "\(runs)")
    #expect(runs.reduce(0) { $0 + $1.repairs } > 0, "\(runs)")
  }

  @Test(.inSimulatorBuild)
  func `runs with the slow profile complete trials, and answer before the leader's write`() {
    let verdict = run(options(2, seconds: 15, .slow))
    #expect(verdict.breach == nil && verdict.trials > 0 && verdict.earlyAnswers > 50, "\(verdict)")
  }

  @Test func `each run checks consumers, backups and the bytes on the disks`() {
    let verdict = run(options(7, seconds: 20))
    #expect(verdict.breach == nil, "\(verdict)")
    #expect(verdict.consumed > 500 && verdict.backups > 1 && verdict.diskChecks > 0, "\(verdict)")
  }

  @Test(.inSimulatorBuild)
  func `runs with the members profile change the membership`() {
    let changes = (1...3 as ClosedRange<UInt64>).map { run(options($0, seconds: 12, .members)) }
    #expect(changes.reduce(0) { $0 + $1.changes } >= 6, "\(changes)")
  }
}
