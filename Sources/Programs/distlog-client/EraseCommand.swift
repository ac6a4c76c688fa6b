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
      leave all servers and the bucket in a sweep, which `erasure list` shows. Backup files keep them. A pattern skips queues \
      and the log "default".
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
      throw ValidationError(
        "Choose the records in one way: by --key or --tag, by --offset, or with --deleted.")
    }
    guard (log == nil) == deleted else {
      throw ValidationError(
        deleted ? "--deleted concerns all logs: name none." : "Name a log, or '*' for all.")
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
      found.warnings.forEach(context.notes.warnNow)
      return Confirmation.Effect(
        text: "permanently erase \(found.summary) on every server", json: found.json)
    }
    guard goesOn else { return }
    var result: ErasureResult = try await erase(by: client, dryRun: false)
    if confirmation.yes, !deleted { result.warnings.forEach(context.notes.warnNow) }
    guard let erasure = result.erasure else {
      throw ProgramFailure(.protocolError, code: .malformedAnswer, "the answer names no erasure")
    }
    // A wait can take days, and Ctrl-C must not hide what is erased already.
    let text: String =
      (deleted ? "" : "erased \(result.summary); ")
      + "erasure \(erasure.id) removes the bytes by \(CalendarTime.format(erasure.deadline))"
      + (wait ? "\n" : ": see `distlog-client erasure list`\n")
    if !wait || !context.isJSON {
      try context.show(json: result.json(isFinished: false), table: text)
    }
    if !result.unconfirmed.isEmpty {
      let failure: ProgramFailure = .unconfirmed("the erasure", on: result.unconfirmed)
      guard wait else { throw failure }
      context.notes.warnNow(failure.message)
    }
    guard wait else { return }
    try await awaitSweep(erasure.id, client, context.notes)
    result.unconfirmed = []
    try context.show(
      json: result.json(isFinished: true),
      table: "erasure \(erasure.id) is finished: the bytes are gone\n")
  }

  @MainActor
  private func erase(by client: DistlogClient, dryRun: Bool) async throws -> ErasureResult {
    guard let log else { return try await client.eraseDeleted(now: now) }
    do {
      return try await client.erase(
        log, binaryKeys: bytes(of: keys), tags: bytes(of: tags), offsets: offsets, now: now,
        dryRun: dryRun)
    } catch let error as DistlogError where error.reason == .aclDenied && log == "*" {
      // For other commands, a denial on `*` means that the right on any one log would do.
      var failure: ProgramFailure = ProgramFailure(error)
      failure.message = "\"\(error.metadata["subject"] ?? "")\" may not delete records of every log"
      failure.hint =
        "name a log or a prefix, or have an administrator allow `--action truncate --on '*'`"
      throw failure
    }
  }

  /// Says what it waits for, once that has stayed the same for some seconds.
  @MainActor
  private func awaitSweep(_ id: UInt64, _ client: DistlogClient, _ notes: Notes) async throws {
    let last: Mutex<(text: String, since: ContinuousClock.Instant?)> = Mutex(("", nil))
    try await client.awaitErasure(id) { [now] erasure in
      let text: String =
        erasure.pendingText + (now || erasure.isSweeping ? "" : "; --now would begin it at once")
      last.withLock { last in
        if last.text != text { last = (text, .now) }
        guard let since = last.since, since + .seconds(5) < .now else { return }
        last.since = nil
        notes.warnNow("erasure \(id) is still pending: \(text)")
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
    try context.show(json: ["erasures": all.map(\.jsonWithProgress)], table: table.text)
  }
}

extension ErasureResult {
  fileprivate var summary: String {
    RecordsText.count(records) + (logs.isEmpty ? "" : " of \(Self.listed(logs.keys.sorted()))")
  }

  /// Why records of the person may remain.
  fileprivate var warnings: [String] {
    var texts: [String] = []
    if records == 0 {
      texts.append("no record matches: check the spelling, unless this is a repeat")
    }
    if !skipped.isEmpty {
      texts.append(
        "not searched: \(Self.listed(skipped)). Use `queue cancel` for jobs, or `log truncate` for the log \"default\", "
          + "and then `erase --deleted`")
    }
    return texts
  }

  private static func listed(_ names: [String]) -> String {
    names.prefix(5).joined(separator: ", ")
      + (names.count > 5 ? " and \(names.count - 5) more" : "")
  }

  fileprivate func json(isFinished: Bool) -> JSONObject {
    var object: JSONObject = json
    object.set("finished", isFinished)
    return object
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
    guard isSweeping else { return "everywhere; the sweep is due at \(CalendarTime.format(sweep))" }
    let places: [String] = pending.map { "\($0.server ?? "the bucket"): \($0.detail)" }
    return places.isEmpty ? "nowhere" : places.joined(separator: "; ")
  }

  fileprivate var json: JSONObject {
    var object: JSONObject = ["id": id, "log": log, "subject": subject, "records": records]
    object.set("erased", time: erased)
    object.set("sweep", time: sweep)
    object.set("deadline", time: deadline)
    return object
  }

  /// Only a list of erasures has their progress.
  fileprivate var jsonWithProgress: JSONObject {
    var object: JSONObject = json
    object.set("sweeping", isSweeping)
    object.set(
      "pending",
      pending.map { (holder) -> JSONObject in ["server": holder.server, "detail": holder.detail] })
    return object
  }
}
