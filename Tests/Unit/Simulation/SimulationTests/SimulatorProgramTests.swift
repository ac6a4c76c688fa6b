import Foundation
import TestSupport
import Testing

/// Tests the command distlog-sim. SimulationTests tests the simulator itself.
@Suite(.inSimulatorBuild) struct SimulatorProgramTests {
  private let seedFile: String = NSTemporaryDirectory() + "distlog-seeds-\(UUID().uuidString)"

  private func simulate(_ arguments: String...) throws -> Subprocess {
    // In CI, this has a lower priority than all other tests.
    try Subprocess.run(
      [try Programs.path("distlog-sim"), "--mutant-seeds", seedFile] + arguments,
      timeoutSeconds: 3_600)
  }

  /// The text with single spaces, so that the width of columns does not matter.
  private func words(_ text: String) -> String {
    text.split(separator: " ").joined(separator: " ")
  }

  @Test func `a mutant that violates a checked property is found`() throws {
    let run = try simulate("--mutant", "acknowledgedBeforeSync", "--seeds", "20", "--no-shrink")
    #expect(run.status == 0, "\(run)")
    #expect(run.output.contains(" acknowledges offset "), "\(run)")
    #expect(run.output.contains("1 of 1 mutants detected"), "\(run)")
  }

  @Test func `a mutant that ends in an assertion is found`() throws {
    let run = try simulate("--mutant", "truncatesOnShortAppend", "--seeds", "20", "--no-shrink")
    #expect(run.status == 0, "\(run)")
    #expect(run.output.contains(" an assertion failed: "), "\(run)")
    #expect(run.output.contains("1 of 1 mutants detected"), "\(run)")
  }

  @Test func `a mutant that is not found is a failure`() throws {
    // Without any fault, no server votes twice.
    let run = try simulate("--mutant", "voteNotPersisted", "--seconds", "5", "--profile", "calm")
    #expect(run.status == 10, "\(run)")
    #expect(words(run.output).contains("voteNotPersisted 1 - NOT FOUND"), "\(run)")
  }

  @Test func `a mutant's recorded seed comes first, and the search only if there is none`() throws {
    defer { try? FileManager.default.removeItem(atPath: seedFile) }
    // Every run detects this one.
    let first = try simulate("--mutant", "answersTwice", "--seed", "7", "--no-shrink")
    #expect(first.status == 0, "\(first)")
    #expect(first.output.contains("not detected by a recorded seed (see --record): answersTwice"))
    _ = try simulate("--mutant", "answersTwice", "--seed", "7", "--no-shrink", "--record")
    let second = try simulate("--mutant", "answersTwice", "--no-shrink")
    #expect(words(second.output).contains("answersTwice 1 7 "), "\(second)")
    #expect(!second.output.contains("--record"), "\(second)")
  }

  @Test func `seeds that leave a profile or feature unmet do not cover`() throws {
    let run = try simulate(
      "--cover", "--profile", "crash", "--features", "users", "--seeds", "9", "--seconds", "8")
    #expect(run.status == 10, "\(run)")
    #expect(run.output.contains("feature users") && run.output.contains(" not met: profile net, "))
    #expect(run.output.contains("0 with a breach") && !run.output.contains("9 runs"), "\(run)")
  }

  @Test func `a run that tested too little is named`() throws {
    let run = try simulate("--seed", "7", "--seeds", "2", "--seconds", "5", "--profile", "calm")
    #expect(
      run.output.contains("0 with a breach, 2 with too few requests or faults (seeds 7, 8);"),
      "\(run)")
  }

  @Test func `an unknown mutant is a usage error`() throws {
    let run = try simulate("--mutant", "none")
    #expect(run.status == 64, "\(run)")
    #expect(run.errorOutput.contains("there is no mutant none; --list-mutants lists them"))
  }
}
