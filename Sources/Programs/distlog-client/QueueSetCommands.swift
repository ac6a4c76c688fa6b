import ArgumentParser
import ClientProgram
import DistlogClient

/// The settings of a queue that `queue create` sets, and that `queue set` changes.
struct QueueSettingOptions: ParsableArguments {
  @Option(help: ArgumentHelp("Failures after which a job is dead. (default: 20)", valueName: "n"))
  var maxAttempts: Int?

  @Option(
    help: ArgumentHelp(
      "Pause after a first failure; doubles up to 4h. (default: 1s)", valueName: "duration"),
    transform: DurationValue.read)
  var retryDelay: DurationValue?

  @Option(
    help: ArgumentHelp(
      "How long one attempt may take before it fails, unless its worker's lease is longer. (default: 1h)",
      valueName: "duration"),
    transform: DurationValue.read)
  var processingLimit: DurationValue?

  @Option(
    help: ArgumentHelp(
      "How long after a job's end its id drops further jobs; 0 for not at all. (default: 1h)",
      valueName: "duration"), transform: AgeValue.read)
  var idWindow: AgeValue?

  @Option(
    help: ArgumentHelp(
      "Unfinished jobs at which producers are refused. (default: 10000000)", valueName: "n"))
  var maxJobs: Int?

  func validate() throws {
    for (flag, count) in [("--max-attempts", maxAttempts), ("--max-jobs", maxJobs)]
    where count ?? 1 < 1 {
      throw ValidationError("\(flag) must be at least 1.")
    }
  }

  var options: QueueOptions {
    var options = QueueOptions()
    (options.maxAttempts, options.maxJobs) = (maxAttempts, maxJobs)
    options.retryDelay = retryDelay?.duration
    options.processingLimit = processingLimit?.duration
    options.idWindow = idWindow?.duration
    return options
  }
}

struct QueueSetCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "set", abstract: "Change the settings of a queue, also while it runs.",
    discussion: """
        distlog-client queue set emails --max-attempts 5 --id-window 1d

      Settings that you do not name stay as they are.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  @OptionGroup var settings: QueueSettingOptions

  func run(_ context: VerbContext) async throws {
    // Not in `validate`, whose error would hide that of a misspelled flag.
    guard settings.options != QueueOptions() else {
      throw ProgramFailure.usage(
        "Name a setting to change.", hint: "`distlog-client queue set --help` lists the flags")
    }
    let queue: QueueDescription = try await context.client().updateQueue(name, settings.options)
    try context.show(json: queue.json, table: queue.table)
  }
}

struct QueuePauseCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "pause", abstract: "Give the workers of a queue no further jobs.",
    discussion: """
        distlog-client queue pause emails

      Running jobs go on, and producers can add jobs.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  func run(_ context: VerbContext) async throws {
    let queue: QueueDescription = try await context.client().pauseQueue(name)
    try context.show(json: queue.json, table: "the queue \(name) is paused\n")
  }
}

struct QueueResumeCommand: Verb {
  static let configuration: CommandConfiguration = .init(
    commandName: "resume", abstract: "End a queue's pause.",
    discussion: "  distlog-client queue resume emails")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The queue's name.", completion: Completion.queues)
  var name: String

  func run(_ context: VerbContext) async throws {
    let queue: QueueDescription = try await context.client().resumeQueue(name)
    try context.show(json: queue.json, table: "the queue \(name) is resumed\n")
  }
}
