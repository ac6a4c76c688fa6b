import TestSupport
import Testing

/// Tests the command distlog-sim. SimulationTests tests the simulator itself.
@Suite(.inSimulatorBuild) struct SimulatorProgramTests {
  private func simulate(_ arguments: String...) throws -> Subprocess {
    // In CI, this has a lower priority than all other tests.
    try Subprocess.run([try Programs.path("distlog-sim")] + arguments, timeoutSeconds: 3_600)
  }

  /// The text with single spaces, so that the width of columns does not matter.
  private func words(_ text: String) -> String {
    text.split(separator: " ").joined(separator: " ")
  }

  @Test func `a mutant that violates a checked property is found`() throws {
    let run = try simulate("--mutant", "acknowledgedBeforeSync", "--seconds", "8", "--no-shrink")
    #expect(run.status == 0, "\(run)")
    #expect(words(run.output).contains("acknowledgedBeforeSync 1 1 n"), "\(run)")
    #expect(run.output.contains(" acknowledges offset "), "\(run)")
    #expect(run.output.contains("1 of 1 mutants detected"), "\(run)")
  }

  @Test func `a mutant that ends in an assertion is found`() throws {
    let run = try simulate("--mutant", "truncatesOnShortAppend", "--seconds", "8", "--no-shrink")
    #expect(run.status == 0, "\(run)")
    #expect(
      words(run.output).contains("truncatesOnShortAppend 1 1 an assertion failed: "), "\(run)")
    #expect(run.output.contains("1 of 1 mutants detected"), "\(run)")
  }

  @Test func `a mutant that is not found is a failure`() throws {
    // Without any fault, no server votes twice.
    let run = try simulate("--mutant", "voteNotPersisted", "--seconds", "5", "--profile", "calm")
    #expect(run.status == 10, "\(run)")
    #expect(words(run.output).contains("voteNotPersisted 1 - NOT FOUND"), "\(run)")
  }

  @Test func `a run that tested too little is named`() throws {
    let run = try simulate("--seed", "7", "--seeds", "2", "--seconds", "5", "--profile", "calm")
    #expect(run.output.contains("2 with too few requests or faults (seeds 7, 8);"), "\(run)")
  }

  @Test func `an unknown mutant is a usage error`() throws {
    let run = try simulate("--mutant", "none")
    #expect(run.status == 64, "\(run)")
    #expect(run.errorOutput.contains("there is no mutant none; --list-mutants lists them"))
  }
}
