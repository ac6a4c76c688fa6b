import ArgumentParser
import Mutants
import Raft
import Simulator
import Synchronization

extension DistlogSim {
  /// Runs each mutant (a deliberate bug) until a run detects it, and prints a table of the results.
  func testMutants(_ mutants: [Mutant]) throws {
    printLine(row("mutant", "runs", "seed", "detected by"))
    let detections = Mutex<[RunReport]>([])
    try inParallel(mutants.count) { number in
      let mutant = mutants[number]
      let all: Range<UInt64> = seed..<seed + seeds
      let likely: RunReport? = try mutant.likelySeed.flatMap {
        all.contains($0) ? try detect(mutant, in: $0..<$0 + 1) : nil
      }
      let found: RunReport? = try likely ?? detect(mutant, in: all)
      let runs: UInt64 = likely != nil ? 1 : found.map { $0.seed - seed + 1 } ?? seeds
      detections.withLock { detections in
        if let found { detections.append(found) }
        printLine(
          row(
            mutant.rawValue, "\(runs)",
            found.map { "\($0.seed)" } ?? "-", found?.breach ?? "NOT FOUND"))
      }
    }
    let found = detections.withLock { $0 }
    // The plan is shrunk only if there is a single mutant.
    if mutants.count == 1, shrink, let report = found.first {
      try with(mutants[0]).shrinkPlan(report)
    }
    printLine("\(found.count) of \(mutants.count) mutants detected")
    guard found.count == mutants.count else { throw ExitCode(10) }
  }

  /// The same command for one mutant, with the profile that detects it soonest.
  private func with(_ mutant: Mutant) -> DistlogSim {
    var command = self
    command.mutant = mutant.rawValue
    command.profile = profile ?? mutant.profile.rawValue
    return command
  }

  /// Runs one seed after another until one detects the mutant, and returns that run; nil if none does.
  private func detect(_ mutant: Mutant, in seeds: Range<UInt64>) throws -> RunReport? {
    let child = try ChildRun(
      with(mutant).arguments + ["--seed", "\(seeds.lowerBound)", "--seeds", "\(seeds.count)"])
    for case .ended(let report) in child.reports where report.breach != nil { return report }
    return try child.crash()
  }

  private func row(_ name: String, _ runs: String, _ seed: String, _ what: String) -> String {
    func padded(_ text: String, _ width: Int) -> String {
      text + String(repeating: " ", count: max(0, width - text.count))
    }
    return "\(padded(name, 30))\(padded(runs, 6))\(padded(seed, 7))\(what)"
  }
}
