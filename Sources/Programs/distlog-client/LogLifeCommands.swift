import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct LogCreateCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "create", abstract: "Create a log.",
    discussion: """
        distlog-client log create orders
        distlog-client log create clicks --retention-age 7d --label team=web
        distlog-client log create payments --partitions 12
        distlog-client log create prices --compact on

      Without a retention of its own, the log has that of the servers' configuration, unless it is compacted.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The log's name: 1 to 249 characters of A-Z a-z 0-9 . _ -")
  var log: String

  @OptionGroup var settings: LogSettingOptions

  @Option(
    help: ArgumentHelp("What the records' values are, such as application/json.", valueName: "type")
  )
  var contentType = ""

  @Flag(help: "Succeed if the log exists, and has the given settings.")
  var ifNotExists = false

  func run(_ context: VerbContext) async throws {
    try await settings.requireCompaction { false }
    let description = try await context.client().createLog(
      log, settings.options, contentType: contentType, ifNotExists: ifNotExists)
    try context.show(json: description.json, table: description.table)
  }
}

struct LogCloseCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "close", abstract: "Close a log for good: it takes no more records.",
    discussion: """
        distlog-client log close orders-2025

      Consumers that follow the log end at its last record. To stop appends for a while: log set --read-only on.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The log's name.")
  var log: String

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let goesOn = try await confirmation.permits(context, on: log) {
      try LogName.refusePartition(log)
      let there = try await context.client().describeLog(log)
      var effect = Confirmation.Effect()
      if !there.isClosed { effect.text = "close log \"\(there.name)\" for good" }
      effect.json.set("endOffset", there.offsets.upperBound)
      return effect
    }
    guard goesOn else { return }
    let description = try await context.client().closeLog(log)
    let content: String =
      description.partitions > 1
      ? "with its \(description.partitions) partitions"
      : "and holds \(RecordsText.format(description.offsets, gaps: description.removedRecords))"
    try context.show(json: description.json, table: "log \"\(log)\" is closed, \(content)\n")
  }
}

struct LogDeleteCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "delete", abstract: "Delete a log with its records and cursors, on every server.",
    discussion:
      "  distlog-client log delete orders --dry-run\n  distlog-client log delete orders --yes")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The log's name.")
  var log: String

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let goesOn = try await confirmation.permits(context, on: log) {
      try LogName.refusePartition(log)
      let there = try await context.client().preview(log).log
      let groups: GroupsOfLog = try await .init(log, context.client())
      var effect = Confirmation.Effect()
      effect.text =
        "permanently delete log \"\(there.name)\" with its cursors: \(RecordsText.format(there.offsets, gaps: there.removedRecords))"
      var records = there.records
      if !there.otherPartitions.isEmpty {
        for other in try await context.client().logs(prefix: there.name + "@") {
          records += other.records
        }
        effect.text =
          "permanently delete log \"\(there.name)\" with its \(there.partitions) partitions and their cursors: "
          + "\(DecimalText.grouped(records)) records"
      }
      effect.json.set("removedRecords", records)
      for consequence in groups.consequences { effect.text?.append(". It is \(consequence)") }
      groups.add(to: &effect.json)
      return effect
    }
    guard goesOn else { return }
    let groups: GroupsOfLog = try await .init(log, context.client())
    try await context.client().deleteLog(log)
    for consequence in groups.consequences { context.notes.warn("\(log) was \(consequence)") }
    var object = JSONObject()
    object.set("deleted", log)
    groups.add(to: &object)
    try context.show(json: object, table: "log \"\(log)\" is deleted\n")
  }
}
