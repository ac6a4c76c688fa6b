import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct CursorWaitCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "wait", abstract: "Wait until a cursor has passed a record.",
    discussion: """
        distlog-client cursor wait billing 41 --log orders

      The offset is that of a record, as `produce` prints it. The command fails after --timeout.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The cursor's name.", completion: Completion.cursors)
  var name: String

  @Argument(help: "The record's offset.")
  var offset: UInt64

  @Option(help: ArgumentHelp("The record's log or partition. (DISTLOG_LOG)", valueName: "name"))
  var log: String?

  func run(_ context: VerbContext) async throws {
    let log: String = LogName.meant(by: try context.log(log))
    try await context.client().awaitOffset(offset, cursor: name, in: log)
    try context.show(json: ["passed": true], table: "")
  }
}

struct GroupWaitCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "wait", abstract: "Wait until a group has passed a record.",
    discussion: """
        distlog-client group wait billing 41

      It returns when the group has handled, skipped or given up all its records of the log up to this offset, which is as \
      `produce` prints it. The command fails after --timeout.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The group's name.", completion: Completion.groups)
  var name: String

  @Argument(help: "The record's offset.")
  var offset: UInt64

  @Option(
    help: ArgumentHelp(
      "The record's log or partition, if the group reads several.", valueName: "name"))
  var log: String?

  func run(_ context: VerbContext) async throws {
    try await context.client().awaitOffset(offset, group: name, in: log)
    try context.show(json: ["passed": true], table: "")
  }
}
