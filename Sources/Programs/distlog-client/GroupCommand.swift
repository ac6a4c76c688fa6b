import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct GroupCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "group", abstract: "Show and change consumer groups, whose members share logs.",
    discussion: """
        distlog-client consume orders --group billing --follow --exec ./bill
        distlog-client group list
        distlog-client group show billing

      Records fall into slots by their keys, and each slot has one member. The first member creates the group. Without \
      --follow, a member ends when the whole group has passed the records that were there at its start. It exits with 1 if it \
      has made dead letters.

      The command of --exec gets the variables RECORD_LOG, RECORD_OFFSET, RECORD_KEY, RECORD_HEADER_<NAME> (both empty unless \
      they are text), RECORD_HEADERS (JSON), RECORD_ATTEMPT, RECORD_SLOT and RECORD_EPOCH. If it fails, or is killed at the \
      processing limit, the record is retried, and only its slot waits. It can also choose:

        echo retry-after 30s > "$RECORD_OUTCOME"
        echo never-retry > "$RECORD_OUTCOME"
      """,
    subcommands: [
      GroupCreateCommand.self, GroupListCommand.self, GroupShowCommand.self, GroupSetCommand.self,
      GroupPauseCommand.self, GroupResumeCommand.self, GroupRedriveCommand.self,
      GroupResetCommand.self,
      GroupSkipCommand.self, GroupWaitCommand.self, GroupDeleteCommand.self,
    ])
}

struct GroupCreateCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "create", abstract: "Create a group before its first member.",
    discussion: """
        distlog-client group create billing orders --dead-letter-log orders-failed
        distlog-client group create audit 'orders-*' --by log --from latest
      """)

  enum Order: String, CaseIterable, ExpressibleByArgument { case key, log }

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.")
  var name: String

  @Argument(help: ArgumentHelp("Names of logs, or prefixes that end in *.", valueName: "log"))
  var logs: [String]

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "Start position: \(StartPosition.forms). (default: earliest)", valueName: "position"),
    transform: StartPosition.read)
  var from: StartPosition?

  @Option(
    help: ArgumentHelp(
      "Most records in progress at a time, 1 to 1024. A prime, such as 67, spreads similar keys best. (default: 64)",
      valueName: "n"))
  var slots: Int?

  @Option(help: "What stays in order. (default: key)")
  var by: Order?

  @Option(
    help: ArgumentHelp("Give the group only records with this tag. Repeatable.", valueName: "tag"))
  var tagFilter: [String] = []

  @Flag(help: "Succeed if the group exists with these settings.")
  var ifNotExists = false

  @OptionGroup var settings: GroupSettings

  func validate() throws {
    try validateCount(slots, of: "--slots", upTo: 1024)
  }

  func run(_ context: VerbContext) async throws {
    let (source, client) = (try SourceLogs(logs), try context.client())
    var options = settings.options
    options.start = try await source.start(from ?? .earliest, client)
    (options.slots, options.tagFilter) = (slots, tagFilter)
    options.ordersByLog = by == .log
    if ifNotExists, from != nil, options.start == .earliest {
      try await client.warnOfUnusedStart(ofGroup: name)
    }
    let group = try await client.createGroup(
      name, logs: source.logs, options, ifNotExists: ifNotExists)
    if by == .key, group.options.ordersByLog {
      throw DistlogError.groupExists(name, withOther: "ordered by log")
    }
    if settings.hasAutomaticAttempts, group.options.maxAttempts != nil, !group.wasSet {
      throw DistlogError.groupExists(name, withOther: "max attempts")
    }
    try context.show(json: group.json, table: group.table)
  }
}

struct GroupListCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List the groups, with members and lag.",
    discussion: "  distlog-client group list\n  distlog-client group list billing-")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "List only groups whose names start with this.")
  var prefix = ""

  func run(_ context: VerbContext) async throws {
    let groups = try await context.client().groups(prefix: prefix)
    var table = Table([
      ("NAME", .left), ("LOGS", .left), ("MEMBERS", .right), ("LAG", .right), ("BLOCKED", .right),
      ("DEAD LETTERS", .right), ("STATE", .left),
    ])
    for group in groups {
      table.add([
        group.name, group.logs.joined(separator: ","), "\(group.memberCount)",
        DecimalText.grouped(group.lag),
        "\(group.blockedSlots)", DecimalText.grouped(group.deadLetters), group.state,
      ])
    }
    try context.show(json: ["groups": groups.map(\.json)], table: table.text)
  }
}

struct GroupShowCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "show", abstract: "Show a group, its members, and the records that block it.",
    discussion: "  distlog-client group show billing")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  func run(_ context: VerbContext) async throws {
    let group = try await context.client().describeGroup(name)
    try context.show(json: group.json, table: group.table)
  }
}
