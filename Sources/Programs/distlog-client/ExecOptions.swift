import ArgumentParser
import ClientProgram
import Foundation

/// The flags with which `consume --group` and `queue work` run a command for each record.
struct ExecOptions: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "Run this shell command for each record, with the value as its input. Exit code 0 means handled.",
      valueName: "command"))
  var exec: String?

  @Option(
    help: ArgumentHelp(
      "Commands to run at a time; in a group, each for another key. (default: 1)", valueName: "n"))
  var concurrency: Int?

  @Option(
    help: ArgumentHelp(
      "Give each command up to this many records, as they would be printed. A failing batch is halved.",
      valueName: "n"))
  var batch: Int?

  @Option(
    help: ArgumentHelp(
      "After Ctrl-C or SIGTERM, kill the commands that still run after this time. (default: the processing limit)",
      valueName: "duration"), transform: DurationValue.read)
  var stopTimeout: DurationValue?

  func validate() throws {
    try validateCount(concurrency, of: "--concurrency", upTo: 1024)
    try validateCount(batch, of: "--batch", upTo: 1000)
    // An empty command succeeds, and so would pass all records.
    if let exec, exec.allSatisfy(\.isWhitespace) {
      throw ValidationError("--exec must not be empty.")
    }
  }

  func validate(frame: Framing?, format: String?) throws {
    guard exec == nil || batch != nil || (frame == nil && format == nil) else {
      throw ValidationError(
        "--exec passes each value unchanged: --frame and --format need --batch.")
    }
  }

  /// Waits for a worker. A signal cancels it, and the end of the output's reader stops it.
  ///
  /// - Parameters:
  ///   - posts: whether it runs requests in place of commands, and so prints nothing.
  ///   - stop: stops it, with a timeout for its commands or without.
  @MainActor
  func supervise(
    _ work: Task<Void, any Error>, _ context: VerbContext, posts: Bool = false,
    stop: @escaping @Sendable (Duration?) -> Void
  ) async throws {
    Interrupt.shared.handle { [notes = context.notes, timeout = stopTimeout?.duration, exec] in
      work.cancel()
      if let timeout { stop(timeout) }
      guard exec != nil || posts else { return }
      Task {
        try await Task.sleep(for: .seconds(2))
        notes.warnNow(
          "waiting for running \(posts ? "requests" : "commands") and the last commit; another signal kills them"
        )
      }
    }
    guard !posts else { return try await work.value }
    Thread.detachNewThread { [output = context.output] in
      output.waitUntilReaderIsGone()
      stop(nil)
    }
    try await work.value
  }
}
