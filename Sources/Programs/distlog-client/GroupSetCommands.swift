import ArgumentParser
import ClientProgram
import DistlogClient
import JSON

struct GroupSetCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "set", abstract: "Change the settings of a group, also while it runs.",
    discussion: """
        distlog-client group set billing --max-attempts auto --processing-limit 30s

      Settings that you do not name stay as they are. A member that starts with other settings changes them again.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  @OptionGroup var settings: GroupSettings

  @Flag(help: "Retry failing records for ever.")
  var noDeadLetterLog: Bool = false

  func validate() throws {
    guard settings.deadLetterLog == nil || !noDeadLetterLog else {
      throw ValidationError("Give --dead-letter-log or --no-dead-letter-log, not both.")
    }
  }

  func run(_ context: VerbContext) async throws {
    // Not in `validate`, whose error would hide that of a misspelled flag.
    guard !settings.isEmpty || noDeadLetterLog else {
      throw ProgramFailure.usage(
        "Name a setting to change.",
        hint: "`distlog-client group set --help` lists the flags")
    }
    let group: GroupDescription = try await context.client().updateGroup(
      name, settings.options, clearsMaxAttempts: settings.hasAutomaticAttempts,
      clearsDeadLetterLog: noDeadLetterLog)
    try context.show(json: group.json, table: group.table)
  }
}

struct GroupPauseCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "pause", abstract: "Make the members of a group wait.",
    discussion: """
        distlog-client group pause billing

      Members finish their running records. They have done so when `group show` lists no member with slots.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  func run(_ context: VerbContext) async throws {
    let group: GroupDescription = try await context.client().pauseGroup(name)
    try context.show(json: group.json, table: "the group \(name) is paused\n")
  }
}

struct GroupResumeCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "resume", abstract: "End a group's pause, and retry its failed records now.",
    discussion: "  distlog-client group resume billing")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  func run(_ context: VerbContext) async throws {
    let group: GroupDescription = try await context.client().resumeGroup(name)
    try context.show(json: group.json, table: "the group \(name) is resumed\n")
  }
}
