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

  @OptionGroup var settings: GroupSettings

  func validate() throws {
    guard group != nil || (exec == nil && settings.options == GroupOptions()) else {
      throw ValidationError("--exec and the settings of a group need --group.")
    }
    guard exec != nil || concurrency == nil else {
      throw ValidationError("--concurrency needs --exec.")
    }
    guard (1...1024).contains(concurrency ?? 1) else {
      throw ValidationError("--concurrency must be 1 to 1024.")
    }
    // An empty command succeeds, and so would pass all records.
    if let exec, exec.allSatisfy(\.isWhitespace) {
      throw ValidationError("--exec must not be empty.")
    }
  }

  func validate(with reading: ReadingOptions) throws {
    guard exec == nil || (reading.frame == nil && reading.format == nil) else {
      throw ValidationError("--exec passes each value unchanged: give no --frame or --format.")
    }
    guard concurrency ?? 1 == 1 || (reading.number == nil && reading.maxBytes == nil) else {
      throw ValidationError("--concurrency excludes -n and --max-bytes.")
    }
  }

  @MainActor
  func run(
    _ group: String, from start: StartPosition, follows: Bool, _ reading: ReadingOptions,
    _ context: VerbContext
  ) async throws {
    let client = try context.client()
    let named = try context.log(reading.named)
    let source = try await SourceLogs(
      named.isEmpty && reading.named == nil ? logs(of: group, client) : [named])
    var options = GroupMember.Options()
    options.group = settings.options
    options.group.start = try await source.start(start, client)
    options.follows = follows
    options.lost = reading.onLost == .skip ? .skip : .fail
    options.onEvent = { [notes = context.notes] event in
      Task { @MainActor in notes.warn(GroupRun.warning(for: event)) }
    }
    var limits = ConsumeRun.Limits()
    limits.records = reading.number
    limits.bytes = reading.maxBytes?.bytes
    let member = try client.group(group, logs: source.logs, options)
    let run = GroupRun(member, limits: limits, notes: context.notes)
    let writer = try reading.writer(context, isForSeveral: source.single == nil)
    let work = Task {
      if let exec { return try await run.execute(exec, concurrency: concurrency ?? 1) }
      try await run.print(with: writer, namesLogs: source.single == nil, to: context.output)
    }
    Interrupt.shared.handle { work.cancel() }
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
      guard error.reason == "GROUP_NOT_FOUND" else { throw error }
      return [LogName.default]
    }
  }
}
