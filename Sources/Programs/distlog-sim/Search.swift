import ArgumentParser
import Dispatch
import Foundation
import Simulator
import Synchronization

extension DistlogSim {
  private static let chunk: UInt64 = 20
  /// Maximum number of failed runs whose plans are shrunk. Each takes some hundred runs.
  private static let maxShrunk = 3

  /// Runs all seeds and prints each failed run. For the first ones, finds a smaller plan (list of faults) that fails.
  func search() throws {
    let began = ContinuousClock.now
    let progress = Mutex((total: Total(), failed: [RunReport]()))
    let chunks = (seeds + DistlogSim.chunk - 1) / DistlogSim.chunk
    try inParallel(Int(chunks)) { number in
      let first = seed + UInt64(number) * DistlogSim.chunk
      try run(first..<min(seed + seeds, first + DistlogSim.chunk)) { report in
        progress.withLock { progress in
          progress.total.add(report, Draws(options(report.seed)), seconds: seconds)
          if report.breach != nil { progress.failed.append(report) }
          if report.breach != nil || seeds == 1 { printLine(report.text) }
        }
      }
    }
    let done = progress.withLock { $0 }
    try conclude(done.total, failed: done.failed, took: ContinuousClock.now - began)
  }

  /// Runs only those of the seeds that draw a profile or feature whose events no earlier run has met. Fails if some stay unmet.
  func coverAll() throws {
    let began: ContinuousClock.Instant = .now
    var total = Total()
    var failed: [RunReport] = []
    for seed in seed..<seed + seeds {
      let draws = Draws(options(seed))
      guard total.coverage.mayGain(from: draws) else { continue }
      try run(seed..<seed + 1) { report in
        total.add(report, draws, seconds: seconds)
        guard report.breach != nil else { return }
        failed.append(report)
        printLine(report.text)
      }
    }
    try conclude(total, failed: failed, took: ContinuousClock.now - began)
    guard total.coverage.unmet.isEmpty else { throw ExitCode(10) }
  }

  private func conclude(_ total: Total, failed: [RunReport], took: Duration) throws {
    if seeds > 1 { printLine(total.coverage.text) }
    printLine(total.text(took: took, seconds: seconds))
    if shrink, !syncLies {
      for report in failed.prefix(DistlogSim.maxShrunk) { try shrinkPlan(report) }
    }
    // With `syncLies`, at least one run must fail.
    guard (total.breaches > 0) == syncLies else { throw ExitCode(10) }
    guard total.uncounted.isEmpty || profile == "calm" || syncLies else { throw ExitCode(10) }
  }

  /// Calls `body` with each number below `count`, on `jobs` threads. Stops at an error, and throws it.
  func inParallel(_ count: Int, _ body: @Sendable (Int) throws -> Void) throws {
    let started = Atomic(0)
    let failure = Mutex<(any Error)?>(nil)
    DispatchQueue.concurrentPerform(iterations: min(jobs, count)) { _ in
      while failure.withLock({ $0 == nil }) {
        let number = started.wrappingAdd(1, ordering: .relaxed).oldValue
        guard number < count else { return }
        do { try body(number) } catch { failure.withLock { $0 = error } }
      }
    }
    if let error = failure.withLock({ $0 }) { throw error }
  }

  /// Runs seeds in a child process. If one of them crashes the process, a new process continues with the next seed.
  func run(_ seeds: Range<UInt64>, _ onReport: (RunReport) -> Void) throws {
    var first = seeds.lowerBound
    while first < seeds.upperBound {
      let child = try ChildRun(
        arguments + ["--seed", "\(first)", "--seeds", "\(seeds.upperBound - first)"])
      for case .ended(let report) in child.reports { onReport(report) }
      guard let crash = try child.crash() else { return }
      onReport(crash)
      first = crash.seed + 1
    }
  }

  /// Shrinks the plan of a failed run and prints where it is stored.
  func shrinkPlan(_ report: RunReport) throws {
    let path = "\(plans)/\(mutant ?? "seed")-\(report.seed).json"
    var shrinker = Shrinker { smaller in
      let found = try? outcome(of: smaller)
      return found?.kind == report.kind
    }
    let whole = Case(options(report.seed))
    let small = shrinker.shrink(whole)
    try PlanFile.write(small, to: path)
    printLine(
      "seed \(report.seed): \(small.plan.steps.count) of \(whole.plan.steps.count) faults and \(small.nodes) nodes are enough "
        + "to make it fail (found in \(shrinker.runs) runs). Repeat it with: distlog-sim --plan \(path)"
    )
    for step in small.plan.steps { printLine("  \(step)") }
  }

  /// Runs the case in a child process, because it may crash.
  private func outcome(of case: Case) throws -> RunReport {
    let path = FileManager.default.temporaryDirectory
      .appending(path: "distlog-sim-\(UUID().uuidString).json").path
    defer { try? FileManager.default.removeItem(atPath: path) }
    try PlanFile.write(`case`, to: path)
    let child = try ChildRun(["--plan", path])
    if let failure = child.failure { return RunReport(seed: `case`.seed, crashed: failure) }
    guard case .ended(let report)? = child.reports.last else {
      throw SimulationFailure(why: "the child process exited without a report")
    }
    return report
  }

  /// Runs the same seed repeatedly and compares the trace hashes, which must not depend on Swift's random hash seeding.
  func compare() throws {
    var hashes: [UInt64: Int] = [:]
    for _ in 0..<`repeat` {
      try run(seed..<seed + 1) { report in
        if hashes.isEmpty { printLine(report.text) }
        hashes[report.traceHash, default: 0] += 1
      }
    }
    let text = hashes.sorted { $0.key < $1.key }.map {
      "\(String($0.key, radix: 16)) \($0.value) times"
    }
    printLine(
      "\(`repeat`) runs of seed \(seed); distinct trace hashes: \(hashes.count) (\(text.joined(separator: ", ")))"
    )
    guard hashes.count == 1 else { throw ExitCode(10) }
  }
}

/// An error of this program, not of a simulated run.
struct SimulationFailure: Error, CustomStringConvertible {
  let why: String

  var description: String { why }
}

extension RunReport {
  /// A report for a run that crashed its process.
  init(seed: UInt64, crashed why: String) {
    self.init(seed: seed, text: "seed \(seed): BREACH: \(why)", breach: why, kind: "assertion")
  }
}
