import ArgumentParser
import ClientProgram
import DistlogClient
import LogAPI

/// The flags with which `consume` reads as a member of a group.
struct MembershipOptions: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "Share the records with the other members of this group; see `help group`.", valueName: "name"
    ),
    completion: Completion.groups)
  var group: String?

  @OptionGroup var command: ExecOptions
  @OptionGroup var settings: GroupSettings

  func validate() throws {
    guard command.exec != nil || command.concurrency == nil else {
      throw ValidationError("--concurrency needs --exec.")
    }
    guard command.exec != nil || (command.batch == nil && command.stopTimeout == nil) else {
      throw ValidationError("--batch and --stop-timeout need --exec.")
    }
    guard group != nil || (command.exec == nil && settings.isEmpty) else {
      throw ValidationError("--exec and the settings of a group need --group.")
    }
    guard !settings.hasAutomaticAttempts else {
      throw ValidationError(
        "--max-attempts auto is the default of new groups; for others, use `group set`.")
    }
  }

  func validate(with reading: ReadingOptions) throws {
    try command.validate(
      frame: reading.encoding == nil ? reading.frame : .json, format: reading.format)
    guard command.batch == nil || (reading.number == nil && reading.maxBytes == nil) else {
      throw ValidationError("--batch excludes -n and --max-bytes.")
    }
    guard command.concurrency ?? 1 == 1 || (reading.number == nil && reading.maxBytes == nil) else {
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
    options.group.tagFilter = reading.tagFilter
    options.namesStart = start != nil
    options.follows = follows
    options.lost = reading.onLost == .skip ? .skip : .fail
    options.onEvent = { [notes = context.notes] in notes.warnNow($0.warning) }
    var limits = ConsumeRun.Limits()
    limits.records = reading.number
    limits.bytes = reading.maxBytes?.bytes
    let member = try client.group(group, logs: source.logs, options)
    let run = GroupRun(member, limits: limits, notes: context.notes)
    let writer = try reading.writer(
      context, isForSeveral: source.single == nil, isPrinted: command.exec == nil)
    let (exec, batch, concurrency) = (command.exec, command.batch, command.concurrency)
    let work = Task {
      if let exec, let batch {
        return try await run.execute(
          exec, concurrency: concurrency ?? 1, batchSize: batch, with: writer,
          namesLogs: source.single == nil)
      }
      if let exec { return try await run.execute(exec, concurrency: concurrency ?? 1) }
      try await run.print(with: writer, namesLogs: source.single == nil, to: context.output)
    }
    try await command.supervise(work, context) { $0.map(member.stop(timeout:)) ?? member.stop() }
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
