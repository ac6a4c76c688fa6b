import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

struct QueueScheduleCommand: ParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "schedule", abstract: "Add a job to a queue at recurring times.",
    discussion: """
        distlog-client queue schedule set reports nightly --cron '0 3 * * *' --zone Europe/Berlin '{"kind":"sales"}'
        distlog-client queue schedule list reports

      Each time adds one job, unless the schedule's last job is still waiting or running.
      """,
    subcommands: [
      ScheduleSetCommand.self, ScheduleListCommand.self, ScheduleRunCommand.self,
      ScheduleDeleteCommand.self,
    ])
}

/// The schedule that a command is about.
struct ScheduleArgument: ParsableArguments {
  @Argument(help: "The queue's name.", completion: Completion.queues)
  var queue: String

  @Argument(help: "The schedule's name.")
  var name: String
}

struct ScheduleSetCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "set", abstract: "Create or replace a schedule, and show its next times.",
    discussion: """
        distlog-client queue schedule set reports nightly --cron '0 3 * * mon-fri' --zone Europe/Berlin sales
        distlog-client queue schedule set cleanup sessions --every 10m

      With the same arguments, it changes nothing. It fails if the schedule has a zone, a value or headers that you leave out.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: ScheduleArgument

  @Argument(help: "The value of each job; '' removes it.")
  var value: String?

  @Option(
    help: ArgumentHelp(
      "Minute, hour, day of month, month and day of week; or @hourly, @daily, @weekly, @monthly or @yearly.",
      valueName: "fields"))
  var cron: String?

  @Option(help: "The time zone of --cron, such as Europe/Berlin. (default: UTC)")
  var zone: String?

  @Option(
    help: ArgumentHelp("Instead of --cron: an interval, counted from 1970.", valueName: "duration"),
    transform: DurationValue.read)
  var every: DurationValue?

  @Option(
    name: [.customShort("H"), .long],
    help: ArgumentHelp("A header for each job. Repeatable.", valueName: "name=value"),
    transform: HeaderValue.read)
  var header: [HeaderValue] = []

  @Flag(help: "Remove the schedule's headers.")
  var noHeaders: Bool = false

  @Flag(help: "Show the next times, and change nothing.")
  var dryRun: Bool = false

  func run(_ context: VerbContext) async throws {
    let timing: ScheduleTiming =
      switch (cron, zone, every) {
      case (let cron?, _, nil): .cron(cron, zone: zone ?? "")
      case (nil, nil, let every?): .every(every.duration)
      default: throw ProgramFailure.usage("Give either --cron, with or without --zone, or --every.")
      }
    guard header.isEmpty || !noHeaders else {
      throw ProgramFailure.usage("Give either --header or --no-headers.")
    }
    let pairs: [(String, String)] = header.map {
      ($0.header.name, String(decoding: $0.header.value, as: UTF8.self))
    }
    let headers: [String: String] = try Dictionary(pairs) { _, _ in
      throw ProgramFailure.usage("The headers of a schedule need different names.")
    }
    let schedule: ScheduleDescription = try await context.client().setSchedule(
      target.name, in: target.queue, timing, value: value.map { Array($0.utf8) },
      headers: headers.isEmpty && !noHeaders ? nil : headers,
      dryRun: dryRun)
    let outcome: String = !schedule.hasChanged ? "is unchanged" : dryRun ? "would be set" : "is set"
    let times: String = schedule.nextTexts.map { "  \($0)\n" }.joined()
    try context.show(
      json: schedule.json(withChange: true),
      table: "the schedule \(schedule.name) \(outcome); its next times are\n\(times)")
  }
}

struct ScheduleListCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "list", abstract: "List the schedules of a queue, with their next times.",
    discussion: "  distlog-client queue schedule list reports")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var queue: String

  func run(_ context: VerbContext) async throws {
    let schedules: [ScheduleDescription] = try await context.client().schedules(in: queue)
    try context.show(
      json: ["schedules": schedules.map { $0.json() }],
      table: ScheduleDescription.table(of: schedules))
  }
}

struct ScheduleRunCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "run", abstract: "Add the job of a schedule now.",
    discussion: """
        distlog-client queue schedule run reports nightly

      Exits with 12, and adds nothing, if the schedule's last job is still waiting or running.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: ScheduleArgument

  func run(_ context: VerbContext) async throws {
    let schedule: ScheduleDescription = try await context.client().runSchedule(
      target.name, in: target.queue)
    let job: String = "the job at offset \(schedule.lastOffset ?? 0)"
    try context.show(
      json: schedule.json(withChange: true),
      table: schedule.hasChanged
        ? "added \(job)\n" : "nothing was added: \(job) is still waiting or running\n")
    if !schedule.hasChanged { throw ProgramFailure.alreadyReported(.precondition) }
  }
}

struct ScheduleDeleteCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "delete", abstract: "Delete a schedule. The jobs that it has added stay.",
    discussion: "  distlog-client queue schedule delete reports nightly --yes")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: ScheduleArgument
  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context) {
      let schedules: [ScheduleDescription] = try await client.schedules(in: target.queue)
      guard let schedule = schedules.first(where: { $0.name == target.name }) else {
        throw DistlogError(
          .server, code: "NOT_FOUND", reason: ErrorReason.scheduleNotFound.name,
          "the queue \"\(target.queue)\" has no schedule \"\(target.name)\"")
      }
      return Confirmation.Effect(
        text: "delete the schedule \(schedule.name) of the queue \(target.queue)",
        json: schedule.json())
    }
    guard goesOn else { return }
    try await client.deleteSchedule(target.name, in: target.queue)
    try context.show(
      json: ["deleted": target.name], table: "the schedule \(target.name) is deleted\n")
  }
}
