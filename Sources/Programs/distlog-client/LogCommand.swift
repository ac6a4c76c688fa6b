import JSON
import LogAPI
import ArgumentParser
import ClientProgram
import DistlogClient

struct LogCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "log", abstract: "Create, show, change and delete logs.",
    discussion:
      "  distlog-client log create orders\n  distlog-client log list\n  distlog-client log set --retention-age 7d",
    subcommands: [
      LogCreateCommand.self, LogListCommand.self, LogShowCommand.self, LogOffsetCommand.self,
      LogSetCommand.self,
      LogTruncateCommand.self, LogCloseCommand.self, LogDeleteCommand.self,
    ])
}

struct LogListCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "list", abstract: "List the logs, with offsets and size.",
    discussion: "  distlog-client log list\n  distlog-client log list orders")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "List only logs whose names start with this.")
  var prefix = ""

  func run(_ context: VerbContext) async throws {
    let logs = try await context.client().logs(
      prefix: prefix.hasSuffix("*") ? String(prefix.dropLast()) : prefix)
    var table = Table([
      ("NAME", .left), ("START", .right), ("END", .right), ("RECORDS", .right), ("SIZE", .right),
      ("SEGMENTS", .right), ("STATE", .left),
    ])
    for log in logs {
      let state: String = log.isClosed ? "closed" : log.isReadOnly ? "read-only" : "open"
      table.add([
        log.name, String(log.offsets.lowerBound), String(log.offsets.upperBound),
        DecimalText.grouped(log.records), ByteCountText.format(log.bytes),
        log.segments == 0 ? "-" : String(log.segments),
        state + (log.compacts ? ",compacted" : "") + (log.isQueue ? ",queue" : ""),
      ])
    }
    try context.show(json: ["logs": logs.map(\.json)], table: table.text)
  }
}

/// The log that a command is about.
struct LogArgument: ParsableArguments {
  @Argument(help: ArgumentHelp("The log's name (DISTLOG_LOG; default: default).", valueName: "log"))
  var given: String?

  @Option(help: ArgumentHelp("The same as a flag.", valueName: "name"))
  var log: String?

  func validate() throws {
    guard given == nil || log == nil else {
      throw ValidationError("Name the log once: as an argument or with --log.")
    }
  }

  @MainActor
  func name(_ context: VerbContext) throws -> String {
    let name: String = try context.log(given ?? log)
    return name.isEmpty ? LogName.default : name
  }
}

struct LogShowCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "show", abstract: "Show a log's offsets, size, times and settings.",
    discussion: "  distlog-client log show\n  distlog-client log show orders")

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: LogArgument

  func run(_ context: VerbContext) async throws {
    let description = try await context.client().describeLog(target.name(context))
    var others: [LogDescription] = []
    if description.partitions > 1, LogName.isValid(try target.name(context)) {
      others = (try? await context.client().logs(prefix: description.name + "@")) ?? []
    }
    var json: JSONObject = description.json
    if !others.isEmpty {
      json.set("topicRecords", others.reduce(description.records) { $0 + $1.records })
    }
    try context.show(json: json, table: description.text(with: others))
  }
}

struct LogOffsetCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "offset", abstract: "Find the offset of the first record at or after a time.",
    discussion: """
        distlog-client log offset --at -1h
        distlog-client log offset --at 2026-01-31T12:00:00Z

      If there is no such record yet, prints the log's end offset.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: LogArgument

  @Option(
    parsing: .unconditional,  // so that -1h is a value, not a flag
    help: ArgumentHelp("\(TimePoint.forms).", valueName: "time"), transform: TimePoint.read)
  var at: TimePoint

  func run(_ context: VerbContext) async throws {
    let time = at.resolved(now: WallClock.now)
    let (client, log) = (try context.client(), try target.name(context))
    let found = try await client.findOffset(in: log, at: time)
    var object = JSONObject()
    object.set("offset", found.offset)
    object.set("timestamp", time: found.timestamp)
    object.set("atEnd", found.isAtEnd)
    try context.show(json: object, table: "\(found.offset)\n")
  }
}

extension LogDescription {
  var json: JSONObject {
    var object = JSONObject()
    object.set("name", name)
    object.set("startOffset", offsets.lowerBound)
    object.set("endOffset", offsets.upperBound)
    object.set("stableOffset", stableOffset)
    if let openTransaction { object.set("openTransaction", openTransaction.json) }
    if graceRecords > 0 { object.set("graceRecords", graceRecords) }
    object.set("bytes", bytes)
    object.set("segments", segments)
    object.set("created", time: created)
    object.set("firstTimestamp", time: firstTimestamp)
    object.set("lastTimestamp", time: lastTimestamp)
    object.set("maxRecordBytes", maxRecordBytes)
    object.set("segmentBytes", segmentBytes)
    for setting in LogSetting.all {
      switch setting.kind {
      case .toggle: object.set(setting.jsonName, self[setting] > 0)
      case .size, .age, .count: object.set(setting.jsonName, self[setting])
      case .delay: object.set(setting.jsonName, max(0, self[setting]))
      }
    }
    object.set("instanceId", instanceID)
    object.set("records", records)
    object.set("removedRecords", removedRecords)
    object.set("closed", isClosed)
    if isQueue { object.set("queue", true) }
    object.set("expires", time: expires)
    if let expiresWhenIdle { object.set("expireIdleMs", expiresWhenIdle.inNanoseconds / 1_000_000) }
    if partitions > 0 { object.set("partitions", partitions) }
    object.set("contentType", contentType)
    var pairs = JSONObject()
    for (name, value) in labels.sorted(by: <) { pairs.set(name, value) }
    object.set("labels", pairs)
    return object
  }

  var table: String { text(with: []) }

  private func rows(of setting: LogSetting) -> [[String]] {
    let value: Int64 = self[setting]
    switch setting {
    case .compact: return compactionRows
    case .compactAfter, .tombstoneRetention, .readOnly: return []  // Other rows show these.
    case .retainForCursors: return value > 0 ? [["retention", "waits for cursors"]] : []
    case .keepBatches: return value > 0 ? [["Kafka batches", "kept as sent"]] : []
    case .retentionBytes where value < 0, .retentionMs where value < 0:
      return [[setting.title, "no limit"]]
    default: break
    }
    guard value > 0 else { return [] }
    let text: String =
      switch setting.kind {
      case .toggle: "on"
      case .size: ByteCountText.format(UInt64(value))
      case .age, .delay: DurationText.exact(.milliseconds(value))
      case .count: DecimalText.grouped(Int(value))
      }
    return [[setting.title, text]]
  }

  private var compactionRows: [[String]] {
    func time(_ duration: Duration) -> String {
      duration == .zero ? "0 s" : DurationText.exact(duration)
    }
    let policy: String = labels["kafka:cleanup.policy"] ?? labels["kafka.cleanup.policy"] ?? ""
    var rows: [[String]] = []
    if compacts {
      rows = [
        ["compaction", "on"], ["compact after", time(compactAfter)],
        ["tombstone retention", time(tombstoneRetention)],
      ]
    } else if policy.lowercased().contains("compact") {
      rows = [
        [
          "compaction",
          "off despite cleanup.policy=compact: keeps every record until `log set --compact on`",
        ]
      ]
    }
    if removedRecords > 0 { rows.append(["removed records", DecimalText.grouped(removedRecords)]) }
    return rows
  }

  /// Names each transaction once, with the first partition that it holds.
  private func transactionRows(with others: [LogDescription]) -> [[String]] {
    var rows: [[String]] = openTransaction == nil ? [] : [["stable offset", String(stableOffset)]]
    var named: Set<String> = []
    for log in [self] + others {
      guard let transaction = log.openTransaction, named.insert(transaction.id).inserted else {
        continue
      }
      let place: String = log.name == name ? "" : " at offset \(log.stableOffset) of \(log.name)"
      rows.append(["readers wait for", "transaction \(transaction.summary)\(place)"])
    }
    let spared: UInt64 = others.reduce(graceRecords) { $0 &+ $1.graceRecords }
    if spared > 0 {
      rows.append([
        "retention spares", "\(spared) records, for readers that a transaction has held back",
      ])
    }
    return rows
  }

  /// - Parameter others: the other partitions, if the whole topic is meant.
  func text(with others: [LogDescription]) -> String {
    func time(_ nanoseconds: UInt64) -> String {
      nanoseconds == 0 ? "-" : CalendarTime.format(nanoseconds)
    }
    var table = Table([("FIELD", .left), ("VALUE", .left)])
    table.add(["name", name])
    if isQueue { table.add(["kind", "queue; see `queue show \(name)`"]) }
    table.add(["instance", instanceID])
    table.add(["start offset", String(offsets.lowerBound)])
    table.add(["end offset", String(offsets.upperBound)])
    for row in transactionRows(with: others) { table.add(row) }
    table.add(["records", DecimalText.grouped(records)])
    table.add(["size", ByteCountText.format(bytes)])
    if segments > 0 { table.add(["segments", String(segments)]) }
    table.add(["created", time(created)])
    table.add(["first record", time(firstTimestamp)])
    table.add(["last record", time(lastTimestamp)])
    if maxRecordBytes > 0 {
      table.add(["maximum record size", ByteCountText.format(UInt64(maxRecordBytes))])
    }
    if segmentBytes > 0 {
      table.add(["segment size", ByteCountText.format(UInt64(segmentBytes))])
    }
    for row in LogSetting.all.flatMap(rows(of:)) { table.add(row) }
    if isClosed || isReadOnly { table.add(["state", isClosed ? "closed" : "read-only"]) }
    if expires > 0 { table.add(["expires", time(expires)]) }
    if let expiresWhenIdle {
      table.add([
        "expires", "after \(expiresWhenIdle.components.seconds) s without a read or write",
      ])
    }
    if partitions > 0 {
      table.add(["partitions", "\(partitions); this is partition \(LogName.split(name).partition)"])
    }
    if !others.isEmpty, let total = topicRecords(with: others) {
      table.add(["records in all partitions", DecimalText.grouped(total)])
    }
    if !contentType.isEmpty { table.add(["content type", contentType]) }
    for (name, value) in labels.sorted(by: <) {
      table.add(["label \(name)", JSONText.quoted(value)])
    }
    return table.text
  }
}
