import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct CursorCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cursor", abstract: "Show and change cursors, the stored positions of consumers.",
    discussion: """
        distlog-client consume --cursor billing --follow
        distlog-client cursor list
        distlog-client cursor lag billing
      """,
    subcommands: [
      CursorListCommand.self, CursorShowCommand.self, CursorLagCommand.self, CursorSetCommand.self,
      CursorWaitCommand.self, CursorDeleteCommand.self,
    ])
}

struct CursorListCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List the cursors, with positions and lag.",
    discussion:
      "  distlog-client cursor list\n  distlog-client cursor list billing-\n  distlog-client cursor list --log '*'"
  )

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "List only cursors whose names start with this.")
  var prefix = ""

  @OptionGroup var log: LogOption

  func run(_ context: VerbContext) async throws {
    let (client, name) = (try context.client(), try log.name(context))
    let isSeveral = name.hasSuffix("*")
    let cursors =
      try await log.allPartitions
      ? client.cursors(inTopic: name, prefix: prefix) : client.cursors(in: name, prefix: prefix)
    var table = Table(
      (isSeveral ? [("LOG", .left)] : []) + [
        ("NAME", .left), ("NEXT", .right), ("LAG", .right), ("LOST", .right), ("COMMITTED", .left),
      ])
    for cursor in cursors {
      table.add(
        (isSeveral ? [cursor.log] : []) + [
          cursor.name, String(cursor.nextOffset), DecimalText.grouped(cursor.lag),
          DecimalText.grouped(cursor.lost), CalendarTime.format(cursor.updated),
        ])
    }
    try context.show(json: ["cursors": cursors.map(\.json)], table: table.text)
  }
}

struct CursorShowCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "show", abstract: "Show a cursor.",
    discussion: "  distlog-client cursor show billing")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The cursor's name.", completion: Completion.cursors)
  var name: String

  @OptionGroup var log: LogOption

  func run(_ context: VerbContext) async throws {
    let cursor = try await context.client().existingCursor(
      name, in: log.name(context), isTopic: log.allPartitions)
    try context.show(json: cursor.json, table: cursor.table)
  }
}

struct CursorLagCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "lag", abstract: "Print how many records a consumer has not processed yet.",
    discussion: """
        distlog-client cursor lag billing
        distlog-client cursor lag billing --max 1000     exits with 10 if there are more, or if records are lost
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The cursor's name.", completion: Completion.cursors)
  var name: String

  @Option(help: ArgumentHelp("Fail if more records are left than this.", valueName: "n"))
  var max: UInt64?

  @OptionGroup var log: LogOption

  func run(_ context: VerbContext) async throws {
    let cursor = try await context.client().existingCursor(
      name, in: log.name(context), isTopic: log.allPartitions)
    let object: JSONObject = ["lag": cursor.lag, "lost": cursor.lost]
    try context.show(json: object, table: "\(cursor.lag)\n")
    if cursor.lost > 0 {
      let text = "\(DecimalText.grouped(cursor.lost)) records were deleted before \(name) read them"
      guard max != nil else { return context.notes.warn(text) }
      throw ProgramFailure(
        .unhealthy, code: .recordsLost, text,
        hint: "`distlog-client cursor set \(name) --to earliest` accepts the loss")
    }
    if let max, cursor.lag > max {
      throw ProgramFailure(
        .unhealthy, code: "LAG", "\(name) is \(DecimalText.grouped(cursor.lag)) records behind")
    }
  }
}

struct CursorSetCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "set", abstract: "Move a cursor, or create it.",
    discussion: """
        distlog-client cursor set billing --to 5000
        distlog-client cursor set billing --to @-1h --yes
        distlog-client cursor set billing --by 1 --yes     skip one record

      Stop the consumer first: it fails when it notices that its cursor was moved.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The cursor's name.", completion: Completion.cursors)
  var name: String

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "The next record to read: \(StartPosition.forms).", valueName: "position"),
    transform: StartPosition.read)
  var to: StartPosition?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "Instead of --to: records to skip, or with a minus sign to repeat.", valueName: "n"),
    transform: DistanceValue.read)
  var by: DistanceValue?

  @OptionGroup var log: LogOption
  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let client = try context.client()
    let log = try log.name(context)
    // Servers refuse it, so a preview must not promise it.
    if name.hasPrefix("kafka:"), confirmation.dryRun || !confirmation.yes {
      throw ProgramFailure.usage(
        "\(name) holds the offsets of a group of Kafka clients",
        hint: "move them with a Kafka client, such as `kafka-consumer-groups --reset-offsets`")
    }
    if try await self.log.allPartitions ? true : client.spansPartitions(cursor: name, in: log) {
      guard let to else {
        throw ProgramFailure.usage(
          "--by moves the cursor of one partition: name it, as in --log \(log)@0")
      }
      return try await move(to: to, inTopic: log, client, context)
    }
    let (offset, revision) = try await target(client, in: log)
    let goesOn = try await confirmation.permits(context) {
      var effect = Confirmation.Effect()
      // The server refuses such a commit, too. This client may lack the right to ask for the end.
      if let end = try? await client.endOffset(of: log), offset > end {
        throw ProgramFailure(
          .offsetOutOfRange, code: .offsetOutOfRange,
          "\(name) cannot move to offset \(offset): the log ends at \(end)",
          hint: "`--to latest` skips all records that can be read now")
      }
      effect.json.set("nextOffset", offset)
      let cursor = try await client.cursor(name, in: log)
      effect.state =
        cursor.map { "\(name) is at offset \($0.nextOffset)" }
        ?? "this would create the cursor \(name) at offset \(offset)"
      if let cursor, cursor.nextOffset != offset {
        let isBack = offset < cursor.nextOffset
        let records = DecimalText.grouped(
          await client.recordCount(
            min(offset, cursor.nextOffset)..<max(offset, cursor.nextOffset), in: log))
        effect.text =
          "make \(name) \(isBack ? "repeat" : "skip") \(records) record\(records == "1" ? "" : "s")"
        effect.json.set("previousOffset", cursor.nextOffset)
      }
      return effect
    }
    guard goesOn else { return }
    let cursor = try await client.commit(
      offset, to: name, in: log, expectedRevision: revision, allowsRewind: true)
    try context.show(json: cursor.json, table: cursor.table)
  }

  func validate() throws {
    guard (to == nil) != (by == nil) else { throw ValidationError("Give either --to or --by.") }
    guard by == nil || !log.allPartitions else {
      throw ValidationError("--by moves the cursor of one partition: leave out --all-partitions.")
    }
  }

  @MainActor
  private func move(
    to position: StartPosition, inTopic topic: String, _ client: DistlogClient,
    _ context: VerbContext
  ) async throws {
    try position.checkForTopic()
    let goesOn: Bool = try await confirmation.permits(context) {
      var effect: Confirmation.Effect = Confirmation.Effect()
      effect.state = "this would create the cursor \(name) in all partitions"
      if let cursor = try await client.cursor(name, inTopic: topic) {
        effect.state = "\(name) has a lag of \(DecimalText.grouped(cursor.lag))"
        let preview: MovePreview = try await .init(
          moving: cursor, inTopic: LogName.meant(by: topic),
          to: position.resolved(by: client, in: topic), client)
        effect.text = "move \(name) in all partitions, and make it \(preview.text)"
        preview.add(to: &effect.json)
        effect.json.set("previousLag", cursor.lag)
      }
      return effect
    }
    guard goesOn else { return }
    let cursor: Cursor = try await client.moveCursor(
      name, inTopic: topic, to: position.resolved(by: client, in: topic))
    try context.show(json: cursor.json, table: cursor.table)
  }

  /// The new position. With --by also the revision that it is based on, so that no commit in between is undone.
  @MainActor
  private func target(_ client: DistlogClient, in log: String) async throws -> (UInt64, UInt64?) {
    if let to {
      return (try await client.offset(of: to.resolved(by: client, in: log), in: log), nil)
    }
    let cursor = try await client.existingCursor(name, in: log)
    let records = by?.records ?? 0
    guard let offset = UInt64(exactly: Int128(cursor.nextOffset) + records) else {
      throw ProgramFailure(
        .offsetOutOfRange, code: .offsetOutOfRange,
        "\(name) is at offset \(cursor.nextOffset), and cannot move by \(records)")
    }
    return (try await client.offset(of: .offset(offset), in: log), cursor.revision)
  }
}

struct CursorDeleteCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "delete", abstract: "Delete a cursor.",
    discussion: """
        distlog-client cursor delete billing --yes

      A consumer with this name starts again at the oldest record.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "The cursor's name.", completion: Completion.cursors)
  var name: String

  @OptionGroup var log: LogOption
  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let client = try context.client()
    let log = try log.name(context)
    let goesOn = try await confirmation.permits(context) {
      let cursor = try await client.existingCursor(name, in: log, isTopic: self.log.allPartitions)
      var effect = Confirmation.Effect()
      effect.text =
        "delete the cursor \(name)"
        + (cursor.partitions.isEmpty
          ? ", which is at offset \(cursor.nextOffset)" : " in all partitions")
      effect.json.set("nextOffset", cursor.nextOffset)
      return effect
    }
    guard goesOn else { return }
    if self.log.allPartitions {
      try await client.deleteCursor(name, inTopic: log)
    } else {
      try await client.deleteCursor(name, in: log)
    }
    try context.show(json: ["deleted": name], table: "the cursor \(name) is deleted\n")
  }
}

struct LogOption: ParsableArguments {
  @Option(
    name: .customLong("log"),
    help: ArgumentHelp(
      "The log. For a topic with several partitions, offsets and lag are sums. (DISTLOG_LOG)",
      valueName: "name"))
  var flag: String?

  @Flag(help: "Take the log as a whole topic even if it has only one partition.")
  var allPartitions: Bool = false

  @MainActor
  func name(_ context: VerbContext) throws -> String {
    try allPartitions ? context.topic(flag, for: "--all-partitions") : context.log(flag)
  }
}

extension DistlogClient {
  func existingCursor(_ name: String, in log: String, isTopic: Bool = false) async throws -> Cursor
  {
    if let cursor = try await isTopic ? cursor(name, inTopic: log) : cursor(name, in: log) {
      return cursor
    }
    throw ProgramFailure(
      .failure, code: .cursorNotFound,
      "the log \"\(LogName.meant(by: log))\" has no cursor \"\(name)\"",
      hint:
        "a consumer creates it with its first commit; `cursor list` shows what is there; --log names another log"
    )
  }
}

extension Cursor {
  var json: JSONObject {
    var object = JSONObject()
    object.set("name", name)
    object.set("log", log)
    object.set("nextOffset", nextOffset)
    object.set("lag", lag)
    object.set("lost", lost)
    object.set("revision", revision)
    object.set("updated", time: updated)
    object.set("metadata", metadata)
    if !partitions.isEmpty { object.set("partitions", partitions.map(\.json)) }
    return object
  }

  var table: String {
    var table = Table([("FIELD", .left), ("VALUE", .left)])
    table.add(["name", name])
    table.add(["next offset", String(nextOffset)])
    table.add(["lag", DecimalText.grouped(lag)])
    if lost > 0 { table.add(["lost", DecimalText.grouped(lost)]) }
    table.add(["committed", CalendarTime.format(updated)])
    if !metadata.isEmpty { table.add(["committed by", metadata]) }
    for (index, part) in partitions.enumerated() {
      table.add([
        "partition \(index)",
        "next offset \(part.nextOffset), lag \(DecimalText.grouped(part.lag))",
      ])
    }
    return table.text
  }
}
