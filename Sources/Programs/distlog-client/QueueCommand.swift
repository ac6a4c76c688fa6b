import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct QueueCommand: ParsableCommand {
  static let configuration: CommandConfiguration = .init(
    commandName: "queue", abstract: "Create, show and work on queues of background jobs.",
    discussion: """
        distlog-client queue create emails
        distlog-client produce --log emails --id welcome-17 --delay 10m '{"user":17}'
        distlog-client queue work emails --exec ./send
        distlog-client queue job emails welcome-17

      A queue is a log that forgets a record when a worker has handled it. Any free worker takes any job that is due. A failed \
      job comes again after growing pauses. After its last attempt it is dead, and stays until it is redriven or discarded.
      """,
    subcommands: [
      QueueCreateCommand.self, QueueListCommand.self, QueueShowCommand.self, QueueSetCommand.self,
      QueueWorkCommand.self, QueuePauseCommand.self, QueueResumeCommand.self, QueueJobCommand.self,
      QueueJobsCommand.self, QueueErrorsCommand.self, QueueRetryCommand.self,
      QueueCancelCommand.self, QueueRedriveCommand.self, QueueDiscardCommand.self,
      QueuePurgeCommand.self, QueueDeleteCommand.self, QueueScheduleCommand.self,
    ])
}

struct QueueCreateCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "create", abstract: "Create a queue.",
    discussion: """
        distlog-client queue create emails
        distlog-client queue create reports --max-attempts 3 --processing-limit 6h
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name, which no log may have.")
  var name: String

  @Flag(help: "Succeed if the queue exists with the given settings.")
  var ifNotExists: Bool = false

  @Option(help: ArgumentHelp("What the jobs' values are. It cannot change.", valueName: "type"))
  var contentType: String?

  @OptionGroup var settings: QueueSettingOptions

  func run(_ context: VerbContext) async throws {
    let queue: QueueDescription = try await context.client().createQueue(
      name, settings.options, contentType: contentType ?? "", ifNotExists: ifNotExists)
    try context.show(json: queue.json, table: queue.table)
  }
}

struct QueueListCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "list", abstract: "List the queues, with the numbers of their jobs.",
    discussion: "  distlog-client queue list\n  distlog-client queue list mail-")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "List only queues whose names start with this.")
  var prefix: String = ""

  func run(_ context: VerbContext) async throws {
    let queues: [QueueDescription] = try await context.client().queues(
      prefix: prefix.hasSuffix("*") ? String(prefix.dropLast()) : prefix)
    try context.show(
      json: ["queues": queues.map(\.json)], table: QueueDescription.table(of: queues))
  }
}

struct QueueShowCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "show", abstract: "Show a queue's settings, and the numbers of its jobs.",
    discussion: "  distlog-client queue show emails")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  func run(_ context: VerbContext) async throws {
    let queue: QueueDescription = try await context.client().describeQueue(name)
    try context.show(json: queue.json, table: queue.table)
  }
}

struct QueueDeleteCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "delete", abstract: "Delete a queue with its jobs.",
    discussion: "  distlog-client queue delete emails --yes\n\nIts workers end with an error.")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context, on: name) {
      let queue: QueueDescription = try await client.describeQueue(name)
      return Confirmation.Effect(
        text: "permanently delete the queue \(name) with its jobs: \(queue.countsText)",
        json: queue.json)
    }
    guard goesOn else { return }
    try await client.deleteQueue(name)
    try context.show(json: ["deleted": name], table: "the queue \(name) is deleted\n")
  }
}
