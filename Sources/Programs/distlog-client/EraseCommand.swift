import ArgumentParser
import ClientProgram
import DistlogClient
import Foundation
import JSON
import LogAPI
import Synchronization

struct EraseCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "erase", abstract: "Erase the records of a key, and their bytes by a deadline.",
    discussion: """
        distlog-client erase accounts --key alice
        distlog-client erase '*' --tag customer-17 --now --wait --yes
        distlog-client erase --deleted

      When the command returns, no server serves the records; if one has not confirmed that, the command fails. Their bytes \
      leave all servers and the bucket in a sweep, which `erasure list` shows. Backup files keep them.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "A named log, a topic, a partition, or a prefix with *.")
  var log: String?

  @Option(
    name: .customLong("record-key"),
    help: ArgumentHelp(
      "Erase the records with this key; repeatable. After `erase`, --key means the same.",
      valueName: "key"))
  var keys: [String] = []

  @Option(
    name: .customLong("tag"),
    help: ArgumentHelp("Erase the records with this tag; repeatable.", valueName: "tag"))
  var tags: [String] = []

  @Option(
    name: .customLong("offset"),
    help: ArgumentHelp("Erase the record at this offset; repeatable.", valueName: "offset"))
  var offsets: [UInt64] = []

  @Flag(help: "Keys and tags are in base64, as `consume --frame json` prints them.")
  var base64: Bool = false

  @Flag(help: "Only sweep the bytes of what is deleted already, in all logs and queues.")
  var deleted: Bool = false

  @Flag(help: "Begin the sweep at once, not after 7 days.")
  var now: Bool = false

  @Flag(help: "Return when no server and no object has the bytes.")
  var wait: Bool = false

  @OptionGroup var confirmation: Confirmation

  func validate() throws {
    guard [!(keys + tags).isEmpty, !offsets.isEmpty, deleted].count(where: { $0 }) == 1 else {
      throw ValidationError("Give either --key and --tag, or --offset, or --deleted.")
    }
    guard (log == nil) == deleted else {
      throw ValidationError(deleted ? "--deleted concerns all logs: name none." : "Name a log.")
    }
    _ = try bytes(of: keys + tags)
  }

  func run(_ context: VerbContext) async throws {
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context) {
      guard !deleted else {
        return Confirmation.Effect(text: "rewrite each file and object that has deleted records")
      }
      let found: ErasureResult = try await erase(by: client, dryRun: true)
      return Confirmation.Effect(
        text: "permanently erase \(found.summary) on every server", state: found.skippedText,
        json: found.json)
    }
    guard goesOn else { return }
    let result: ErasureResult = try await erase(by: client, dryRun: false)
    if let text = result.skippedText { context.notes.warnNow(text) }
    if wait, let id = result.erasure?.id { try await awaitSweep(id, client, context.notes) }
    var json: JSONObject = result.json
    json.set("finished", wait)
    let deadline: String = CalendarTime.format(result.erasure?.deadline ?? 0)
    let bytes: String =
      wait ? "are gone" : "will be gone by \(deadline): see `distlog-client erasure list`"
    try context.show(
      json: json,
      table: (deleted ? "the bytes of deleted records " : "erased \(result.summary); the bytes ")
        + bytes + "\n")
    if !wait { try ProgramFailure.requireConfirmation(of: result.unconfirmed) }
  }

  @MainActor
  private func erase(by client: DistlogClient, dryRun: Bool) async throws -> ErasureResult {
    guard let log else { return try await client.eraseDeleted(now: now) }
    return try await client.erase(
      log, keys: bytes(of: keys), tags: bytes(of: tags), offsets: offsets, now: now, dryRun: dryRun)
  }

  /// Says what it waits for, once that has stayed the same for some seconds.
  @MainActor
  private func awaitSweep(_ id: UInt64, _ client: DistlogClient, _ notes: Notes) async throws {
    let last: Mutex<(text: String, since: ContinuousClock.Instant?)> = Mutex(("", nil))
    try await client.awaitErasure(id) { erasure in
      let text: String = erasure.pendingText
      last.withLock { last in
        if last.text != text { last = (text, .now) }
        guard let since = last.since, since + .seconds(5) < .now else { return }
        last.since = nil
        notes.warnNow("still waiting: \(text)")
      }
    }
  }

  private func bytes(of terms: [String]) throws -> [[UInt8]] {
    try terms.map { (term: String) throws -> [UInt8] in
      guard !term.isEmpty else { throw ValidationError("A key or tag must not be empty.") }
      guard base64 else { return Array(term.utf8) }
      guard let data = Data(base64Encoded: term) else {
        throw ValidationError("A key or tag is not valid base64.")
      }
      return Array(data)
    }
  }
}

struct ErasureCommand: ParsableCommand {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "erasure", abstract: "Show the erasures whose bytes are not gone yet.",
    discussion: "  distlog-client erasure list", subcommands: [ErasureListCommand.self])
}

struct ErasureListCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "list", abstract: "List the open erasures, oldest first.",
    discussion: """
        distlog-client erasure list

      Shows each one's deadline, and where its bytes may still be. An erasure leaves the list when they are gone.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  func run(_ context: VerbContext) async throws {
    let all: [Erasure] = try await context.client().erasures()
    var table: Table = Table([
      ("ID", .right), ("LOG", .left), ("RECORDS", .right), ("SUBJECT", .left), ("DEADLINE", .left),
      ("PENDING", .left),
    ])
    for one in all {
      table.add([
        String(one.id), one.log.isEmpty ? "-" : one.log, String(one.records), one.subject,
        CalendarTime.format(one.deadline), one.pendingText,
      ])
    }
    try context.show(json: ["erasures": all.map(\.json)], table: table.text)
  }
}

extension ErasureResult {
  fileprivate var summary: String {
    let names: [String] = logs.keys.sorted()
    let rest: String = names.count > 5 ? " and \(names.count - 5) more logs" : ""
    return RecordsText.count(records)
      + (names.isEmpty ? "" : " of \(names.prefix(5).joined(separator: ", "))\(rest)")
  }

  fileprivate var skippedText: String? {
    skipped.isEmpty
      ? nil
      : "not searched: \(skipped.joined(separator: ", ")). Use `queue cancel` for jobs, and `log truncate` for the log \"default\""
  }

  fileprivate var json: JSONObject {
    var (object, counts): (JSONObject, JSONObject) = (JSONObject(), JSONObject())
    for (name, count) in logs.sorted(by: { $0.key < $1.key }) { counts.set(name, count) }
    object.set("records", records)
    object.set("logs", counts)
    object.set("skipped", skipped)
    object.set("unconfirmed", unconfirmed)
    object.set("erasure", erasure?.json)
    return object
  }
}

extension Erasure {
  fileprivate var pendingText: String {
    guard isSweeping else { return "everywhere, until the sweep at \(CalendarTime.format(sweep))" }
    let places: [String] = pending.map { "\($0.server ?? "the bucket"): \($0.detail)" }
    return places.isEmpty ? "nowhere" : places.joined(separator: "; ")
  }

  fileprivate var json: JSONObject {
    var object: JSONObject = ["id": id, "log": log, "subject": subject, "records": records]
    object.set("erased", time: erased)
    object.set("sweep", time: sweep)
    object.set("deadline", time: deadline)
    object.set("sweeping", isSweeping)
    object.set(
      "pending",
      pending.map { (holder) -> JSONObject in ["server": holder.server, "detail": holder.detail] })
    return object
  }
}
