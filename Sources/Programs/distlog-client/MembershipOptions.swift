import ArgumentParser
import ClientProgram
import DistlogClient
import Foundation
import LogAPI

/// The flags with which `consume` reads as a member of a group.
struct MembershipOptions: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "Share the records with the other members of this group; see `help group`.", valueName: "name"
    ),
    completion: Completion.groups)
  var group: String?

  @Option(
    help: ArgumentHelp(
      "Run this shell command for each record, with the value as its input. Exit code 0 means handled.",
      valueName: "command"))
  var exec: String?

  @Option(
    help: ArgumentHelp(
      "Commands to run at a time, each for another key. (default: 1)", valueName: "n"))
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

  @OptionGroup var settings: GroupSettings

  func validate() throws {
    guard group != nil || (exec == nil && settings.isEmpty) else {
      throw ValidationError("--exec and the settings of a group need --group.")
    }
    guard exec != nil || concurrency == nil else {
      throw ValidationError("--concurrency needs --exec.")
    }
    try validateCount(concurrency, of: "--concurrency", upTo: 1024)
    guard exec != nil || (batch == nil && stopTimeout == nil) else {
      throw ValidationError("--batch and --stop-timeout need --exec.")
    }
    try validateCount(batch, of: "--batch", upTo: 1000)
    guard !settings.hasAutomaticAttempts else {
      throw ValidationError(
        "--max-attempts auto is the default of new groups; for others, use `group set`.")
    }
    // An empty command succeeds, and so would pass all records.
    if let exec, exec.allSatisfy(\.isWhitespace) {
      throw ValidationError("--exec must not be empty.")
    }
  }

  func validate(with reading: ReadingOptions) throws {
    guard exec == nil || batch != nil || (reading.frame == nil && reading.format == nil) else {
      throw ValidationError(
        "--exec passes each value unchanged: --frame and --format need --batch.")
    }
    guard batch == nil || (reading.number == nil && reading.maxBytes == nil) else {
      throw ValidationError("--batch excludes -n and --max-bytes.")
    }
    guard concurrency ?? 1 == 1 || (reading.number == nil && reading.maxBytes == nil) else {
      throw ValidationError("--concurrency excludes -n and --max-bytes.")
    }
  }

  @MainActor
  func run(
    _ group: String, from start: StartPosition?, follows: Bool, _ reading: ReadingOptions,
    _ context: VerbContext
  ) async throws {
    let client = try context.client()
    let named = try context.log(reading.named)
    let source = try await SourceLogs(
      named.isEmpty && reading.named == nil ? logs(of: group, client) : [named])
    var options = GroupMember.Options()
    options.group = settings.options
    options.group.start = try await source.start(start ?? .earliest, client)
    options.namesStart = start != nil
    options.follows = follows
    options.lost = reading.onLost == .skip ? .skip : .fail
    options.onEvent = { [notes = context.notes] in notes.warnNow($0.warning) }
    if reading.linearizable {
      context.notes.warn(
        "--linearizable has no effect with --group: a group always gets every acknowledged record")
    }
    var limits = ConsumeRun.Limits()
    limits.records = reading.number
    limits.bytes = reading.maxBytes?.bytes
    let member = try client.group(group, logs: source.logs, options)
    let run = GroupRun(member, limits: limits, notes: context.notes)
    let writer = try reading.writer(context, isForSeveral: source.single == nil)
    let work = Task {
      if let exec, let batch {
        return try await run.execute(
          exec, concurrency: concurrency ?? 1, batchSize: batch, with: writer,
          namesLogs: source.single == nil)
      }
      if let exec { return try await run.execute(exec, concurrency: concurrency ?? 1) }
      try await run.print(with: writer, namesLogs: source.single == nil, to: context.output)
    }
    Interrupt.shared.handle { [notes = context.notes, timeout = stopTimeout?.duration, exec] in
      work.cancel()
      if let timeout { member.stop(timeout: timeout) }
      guard exec != nil else { return }
      Task {
        try await Task.sleep(for: .seconds(2))
        notes.warnNow("waiting for running commands and the last commit; another signal kills them")
      }
    }
    Thread.detachNewThread { [output = context.output] in
      output.waitUntilReaderIsGone()
      member.stop()
    }
    try await work.value
  }

  /// The source of an existing group, or the default log for a new one.
  private func logs(of group: String, _ client: DistlogClient) async throws -> [String] {
    do {
      return try await client.describeGroup(group).logs
    } catch {
      guard error.reason == .groupNotFound else { throw error }
      return [LogName.default]
    }
  }
}
