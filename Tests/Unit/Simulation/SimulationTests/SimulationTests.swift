import Simulator
import Testing

/// Short runs of the simulator. `make sim` runs long ones.
@Suite struct SimulationTests {
  @Test func `the same seed gives the same run`() {
    var options = Simulation.Options(seed: 7)
    options.profile = .all
    options.duration = 8_000_000_000
    let first = options.run()
    for _ in 0..<2 { #expect(options.run().traceHash == first.traceHash) }
    options.seed = 8
    #expect(options.run().traceHash != first.traceHash)
  }

  @Test func `the simulator detects a disk that ignores syncs`() {
    let found = (1...10 as ClosedRange<UInt64>).contains { seed in
      var options = Simulation.Options(.crash, seed: seed)
      options.ignoresSync = true
      return options.run().breach != nil
    }
    #expect(found)
  }

  @Test(.inSimulatorBuild)
  func `when the log's start moves, a server that was away gets a snapshot`() {
    let runs = (1...3 as ClosedRange<UInt64>).map {
      Simulation.Options(.trims, seed: $0, seconds: 12).run()
    }
    #expect(runs.allSatisfy { $0.breach == nil && $0.trims > 0 && $0.segments > 0 }, "\(runs)")
    #expect(runs.reduce(0) { $0 + $1.snapshots } >= 3, "\(runs)")
    #expect(runs.contains { $0.wipes > 0 }, "\(runs)")
    #expect(runs.reduce(0) { $0 + $1.repeats } > 0, "\(runs)")
  }

  @Test(.inSimulatorBuild)
  func `damaged files of a running server are repaired`() {
    let runs = (1...3 as ClosedRange<UInt64>).map {
      Simulation.Options(.rot, seed: $0, seconds: 20).run()
    }
    #expect(runs.allSatisfy { $0.breach == nil }, "\(runs)")
    #expect(runs.reduce(0) { $0 + $1.repairs } > 0, "\(runs)")
  }

  @Test(.inSimulatorBuild)
  func `runs with the slow profile complete trials, and answer before the leader's write`() {
    let verdict = Simulation.Options(.slow, seed: 2, seconds: 15).run()
    #expect(verdict.breach == nil && verdict.trials > 0 && verdict.earlyAnswers > 50, "\(verdict)")
  }

  @Test func `each run checks consumers, backups and the bytes on the disks`() {
    let verdict = Simulation.Options(.crash, seed: 7, seconds: 20).run()
    #expect(verdict.breach == nil, "\(verdict)")
    #expect(verdict.consumed > 500 && verdict.backups > 1 && verdict.diskChecks > 0, "\(verdict)")
  }

  @Test(.inSimulatorBuild)
  func `runs with the members profile change the membership`() {
    let changes = (1...3 as ClosedRange<UInt64>).map {
      Simulation.Options(.members, seed: $0, seconds: 12).run()
    }
    #expect(changes.reduce(0) { $0 + $1.changes } >= 6, "\(changes)")
  }
}
