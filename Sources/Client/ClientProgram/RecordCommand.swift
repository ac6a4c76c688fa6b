internal import DistlogClient
internal import Glibc
internal import Foundation

/// The shell command of `--exec`. A record reaches it only as standard input and environment, never as shell text.
struct RecordCommand: Sendable {
  /// The command has run, and failed.
  struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  /// Ctrl-C and supervisors signal the commands together with this program, and a command may end first. So a failure waits
  /// this long for the task's cancellation, after which it does not count: if the status names such a signal, and otherwise.
  private static let (signalGrace, failureGrace) = (Duration.seconds(2), Duration.milliseconds(20))

  private let text: String
  private let notes: Notes
  /// Stops the worker after a failure that is not the record's fault.
  private let stop: @MainActor (ProgramFailure) -> Void
  private let hasSucceeded: Monitor<Bool> = Monitor(false)
  /// Inherited headers would look like the record's own.
  private let environment: [String: String] = ProcessInfo.processInfo.environment.filter {
    !$0.key.hasPrefix("RECORD_HEADER")
  }

  init(
    _ text: String, concurrency: Int, notes: Notes,
    stop: @escaping @MainActor (ProgramFailure) -> Void
  ) {
    (self.text, self.notes, self.stop) = (text, notes, stop)
    ShellProcess.reserveDescriptors(forCommands: concurrency)
    Interrupt.shared.beforeExit { ShellProcess.killAll() }
  }

  func run(for work: some CommandWork) async throws {
    let variables = RecordVariables(work)
    if variables.lacksHeaders {
      notes.warnNow(
        "the headers of offset \(work.record.offset) of \(work.log) are too large for variables; --batch with --frame json passes them"
      )
    }
    try await run(for: work, input: work.record.value, variables: variables.values)
  }

  func run(for batch: [some CommandWork], input: [UInt8]) async throws {
    try await run(
      for: batch[0], isAlone: batch.count == 1, input: input,
      variables: ["RECORD_COUNT": "\(batch.count)", "RECORD_ATTEMPT": "\(batch[0].attempt)"])
  }

  private func run(
    for work: some CommandWork, isAlone: Bool = true, input: [UInt8], variables: [String: String]
  ) async throws {
    do {
      try await execute(for: work, input: input, variables: variables)
      hasSucceeded.read { $0 = true }
    } catch {
      // One job can cause this, and must not end every worker that takes it.
      if let job = work as? QueueWork, let cause = error as? ProgramFailure,
        cause.code == .execFailed
      {
        let failure = Failure(description: cause.message)
        guard isAlone, !hasSucceeded.read({ $0 }) else { throw failure }
        job.fail(failure)
      }
      // After `--exec cat | head`, every command would fail.
      let fault: ProgramFailure? =
        OutputSink.standardOutput.isReaderGone
        ? .output(.readerGone)
        : (error as? ProgramFailure)?.naming(offset: "\(work.record.offset)", of: work.log)
      if let fault {
        await stop(fault)
        // In a cancelled task, an error does not count against the record.
        withUnsafeCurrentTask { $0?.cancel() }
      }
      throw error
    }
  }

  /// Throws `ProgramFailure` if the command cannot be started, which is not the record's fault.
  private func execute(for work: some CommandWork, input: [UInt8], variables: [String: String])
    async throws
  {
    let process: ShellProcess = try await ShellProcess(
      text, environment: environment.merging(variables) { $1 })
    work.whenOverdue {
      process.kill()
      return Self.errors(of: process)
    }
    guard let status = await process.finish(input: input) else {
      throw ProgramFailure.io("the result of --exec is unknown", errno: ECHILD)
    }
    try Self.checkOutcome(of: process)
    guard status != 0 else { return }
    let (signal, code) = (status & 0x7F, status >> 8)
    let wasSignalled = [SIGINT, SIGTERM].contains { signal == $0 || code == 128 + $0 }
    try await Task.sleep(for: wasSignalled ? Self.signalGrace : Self.failureGrace)
    let errors: String = Self.errors(of: process)
    switch (signal, code) {
    // POSIX, Shell Command Language, 2.8.2.
    case (0, 126), (0, 127):
      throw ProgramFailure(
        .configuration, code: .execFailed,
        "the command of --exec was not found or is not executable (exit code \(code))"
          + (work is QueueWork ? errors : ""))
    case (0, _): throw Failure(description: "the command exited with code \(code)\(errors)")
    default: throw Failure(description: "the command was ended by signal \(signal)\(errors)")
    }
  }

  /// Exit codes cannot say these: each means a failed attempt. Nor can standard error, which may quote the record.
  private static func checkOutcome(of process: ShellProcess) throws {
    guard let line = process.outcome.split(whereSeparator: \.isNewline).first else { return }
    if let outcome = OutcomeWords.error(
      line, rejection: "the command has rejected the record" + errors(of: process))
    {
      throw outcome
    }
    throw ProgramFailure(
      .configuration, code: .execFailed,
      "the command of --exec has written \(line.debugDescription) to $RECORD_OUTCOME",
      hint: OutcomeWords.hint)
  }

  private static func errors(of process: ShellProcess) -> String {
    let text: String = process.errors
    return text.isEmpty ? "" : ": " + text
  }
}
