import ArgumentParser
import Mutants
import Simulator
import Synchronization

extension DistlogSim {
  /// Runs each mutant (a deliberate bug) until a run detects it, and prints a table of the results. A mutant's recorded seed
  /// comes first, and only if that misses, the seeds from `seed` on.
  func testMutants(_ mutants: [Mutant]) throws {
    var file: MutantSeeds = try MutantSeeds(mutantSeeds)
    let recorded: [String: UInt64] = file.seeds
    printLine(row("mutant", "runs", "seed", "detected by"))
    let detections = Mutex<[String: RunReport]>([:])
    try inParallel(mutants.count) { number in
      let name: String = mutants[number].rawValue
      let (found, runs): (RunReport?, Int) = try detect(mutants[number], first: recorded[name])
      detections.withLock { detections in
        detections[name] = found
        printLine(
          row(name, "\(runs)", found.map { "\($0.seed)" } ?? "-", found?.breach ?? "NOT FOUND"))
      }
    }
    let found: [String: RunReport] = detections.withLock { $0 }
    if mutant != nil, shrink, let report = found.values.first { try shrinkPlan(report) }
    let outdated: [String] = found.filter { recorded[$0] != $1.seed }.keys.sorted()
    if record {
      for (name, report) in found { file.seeds[name] = report.seed }
      try file.write()
    } else if !outdated.isEmpty {
      printLine(
        "not detected by a recorded seed (see --record): \(outdated.joined(separator: ", "))")
    }
    printLine("\(found.count) of \(mutants.count) mutants detected")
    guard found.count == mutants.count else { throw ExitCode(10) }
  }

  /// Runs one seed after another until one detects the mutant. Returns that run, or nil if none does, and the number of runs.
  private func detect(_ mutant: Mutant, first: UInt64?) throws -> (RunReport?, Int) {
    var command: DistlogSim = self
    command.mutant = mutant.rawValue
    var runs: Int = 0
    func attempt(_ seed: UInt64) throws -> RunReport? {
      var found: RunReport?
      runs += 1
      try command.run(seed..<seed + 1) { report in
        guard let breach = report.breach else { return }
        if mutant.needs.breach.map({ breach.contains(": \($0): ") }) ?? true { found = report }
      }
      return found
    }
    if let first, let found = try attempt(first) { return (found, runs) }
    for seed in seed..<seed + seeds where seed != first {
      if let found = try attempt(seed) { return (found, runs) }
    }
    return (nil, runs)
  }

  private func row(_ name: String, _ runs: String, _ seed: String, _ what: String) -> String {
    name.padded(to: 32) + runs.padded(to: 6) + seed.padded(to: 7) + what
  }
}
