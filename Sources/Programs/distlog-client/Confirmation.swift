import ArgumentParser
import ClientProgram
import DistlogClient
import Glibc
import JSON

/// The flags `--yes` and `--dry-run` of destructive commands, and their confirmation prompt.
struct Confirmation: ParsableArguments {
  /// What the command will change, for the prompt and for `--dry-run`.
  struct Effect {
    /// The end of the sentence "this will ..."; nil if the command changes nothing that needs a confirmation.
    var text: String?
    /// The current state, printed only by `--dry-run`.
    var state: String?
    /// The effect as JSON, printed by `--dry-run -o json`.
    var json = JSONObject()
  }

  @Flag(help: "Do not ask for confirmation (for scripts).")
  var yes = false

  @Flag(help: "Show what would happen, and change nothing.")
  var dryRun = false

  /// Asks the user to confirm, unless `--yes` is given. Returns whether the command should run: false with `--dry-run`.
  /// Throws if the user declines or cannot be asked, because standard input is not a terminal.
  ///
  /// - Parameter effect: computes the effect to show. Not called if only `--yes` is given.
  @MainActor
  func permits(
    _ context: VerbContext, _ effect: () async throws -> Effect
  ) async throws -> Bool {
    guard dryRun || !yes else { return true }
    let effect = try await effect()
    if dryRun {
      let lines = [effect.state, effect.text.map { "this would \($0)" }].compactMap { $0 }
      let text = lines.isEmpty ? "nothing would be removed" : lines.joined(separator: "\n")
      try context.show(json: effect.json, table: text + "\n")
      return false
    }
    if let text = effect.text { try Self.ask("this will \(text)") }
    return true
  }

  /// For a change of a log. Also throws if the log was deleted and created again while the prompt waited.
  @MainActor
  func permits(
    _ context: VerbContext, on log: String, _ effect: () async throws -> Effect
  ) async throws -> Bool {
    guard !yes, !dryRun, isatty(STDIN_FILENO) == 1 else {
      return try await permits(context, effect)
    }
    let shown: LogDescription = try await context.client().preview(log).log
    guard try await permits(context, effect) else { return false }
    guard try await context.client().preview(log).log.instanceID == shown.instanceID else {
      throw ProgramFailure(
        .precondition, code: .notConfirmed,
        "log \"\(shown.name)\" was deleted and created again after the question; nothing was done")
    }
    return true
  }

  private static func ask(_ question: String) throws(ProgramFailure) {
    guard isatty(STDIN_FILENO) == 1 else {
      throw ProgramFailure(
        .usage, code: .notConfirmed, "\(question). Nothing was done without confirmation",
        hint: "use --yes in scripts; --dry-run shows what would happen")
    }
    try? OutputSink.standardError.write("\(question). Continue? [y/N] ")
    guard ["y", "yes"].contains(readLine()?.lowercased()) else {
      throw ProgramFailure(.failure, code: .notConfirmed, "nothing was done")
    }
  }
}
