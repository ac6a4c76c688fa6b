import ArgumentParser
import ClientProgram
import DistlogClient
import Foundation
import JSON
import LogAPI
import Synchronization
import TextFile

struct EraseCommand: Verb {
  static let configuration: CommandConfiguration = CommandConfiguration(
    commandName: "erase", abstract: "Erase the records of a key, and their bytes by a deadline.",
    discussion: """
        distlog-client erase accounts --key alice
        distlog-client erase '*' --tag customer-17 --now --wait --yes
        distlog-client erase 'shop-*' --keys-from leavers.txt
        distlog-client erase --deleted

      When the command succeeds, no server serves the records, or their dead letters. If some remain, or a server has not \
      confirmed, it erases the rest, and exits with 10. Their bytes leave all servers and the bucket in a sweep, which \
      `erasure list` shows. Earlier backup files keep them.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "A log, a queue, a topic, a partition, or a prefix with *.")
  var log: String?

  @Option(
    name: .customLong("record-key"),
    help: ArgumentHelp(
      "Erase the records with this key; repeatable. After `erase`, --key means the same.",
      valueName: "key"))
  var keys: [String] = []

  @Option(
    help: ArgumentHelp(
      "Erase the records with the keys in this file, one on each line; - is standard input.",
      valueName: "file"))
  var keysFrom: String?

  @Option(
    name: .customLong("tag"),
    help: ArgumentHelp("Erase the records with this tag; repeatable.", valueName: "tag"))
  var tags: [String] = []

  @Option(
    help: ArgumentHelp(
      "Of those keys or tags, erase only the records that also have this tag; repeatable.",
      valueName: "tag"))
  var withTag: [String] = []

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
    let ways: [Bool] = [!keys.isEmpty || keysFrom != nil, !tags.isEmpty, !offsets.isEmpty, deleted]
    guard ways.count(where: { $0 }) == 1 else {
      throw ValidationError(
        "Choose the records in one way: by --key or --keys-from, by --tag, by --offset, or with --deleted. "
          + "Two commands erase the records that either chooses.")
    }
    guard (log == nil) == deleted else {
      throw ValidationError(
        deleted ? "--deleted concerns all logs: name none." : "Name a log, or '*' for all.")
    }
    guard withTag.isEmpty || offsets.isEmpty && !deleted else {
      throw ValidationError("--with-tag narrows --key, --keys-from or --tag.")
    }
    _ = try bytes(of: keys + tags + withTag)
  }

  func run(_ context: VerbContext) async throws {
    let terms: [String] = try terms()
    let client: DistlogClient = try context.client()
    let goesOn: Bool = try await confirmation.permits(context) {
      guard !deleted else {
        return Confirmation.Effect(text: "rewrite each file and object that has deleted records")
      }
      let found: ErasureReport = try await erase(terms, by: client, dryRun: true)
      found.warnings.forEach(context.notes.warnNow)
      return Confirmation.Effect(
        text: "permanently erase \(found.summary) on every server",
        state: found.counts.isEmpty ? nil : String(found.counts.dropLast()), json: found.json)
    }
    guard goesOn else { return }
    var report: ErasureReport = try await erase(terms, by: client, dryRun: false)
    if confirmation.yes, !deleted { report.warnings.forEach(context.notes.warnNow) }
    guard let erasure = report.erasure else {
      throw ProgramFailure(.protocolError, code: .malformedAnswer, "the answer names no erasure")
    }
    // The end of the sweep shows that all servers have the erasure, but not that records have gone which it has left.
    let waits: Bool = wait && report.response.skipped.isEmpty
    // A wait can take days, and Ctrl-C must not hide what is erased already.
    var text: String = deleted ? "" : "\(report.counts)erased \(report.summary); "
    text += "erasure \(erasure.id) removes the bytes by \(CalendarTime.format(erasure.deadline))"
    if let remains = erasure.remains, report.response.skipped.isEmpty { text += ", but \(remains)" }
    text += waits ? "\n" : ": see `distlog-client erasure list`\n"
    if !waits || !context.isJSON {
      try context.show(json: report.json(isFinished: false, remains: erasure.remains), table: text)
    }
    if let error = DistlogError(unlessComplete: report.response) {
      guard waits else { throw error }
      context.notes.warnNow(error.message)
    }
    guard waits else { return }
    let remains: String? = try await awaitSweep(erasure.id, client, context.notes)
    report.response.unconfirmed = []
    try context.show(
      json: report.json(isFinished: true, remains: remains),
      table:
        "erasure \(erasure.id) is finished\(remains.map { ", but \($0)" } ?? ": the bytes are gone")\n"
    )
  }

  /// The keys or tags, each once. Blank lines in the file, and blanks around a key there, do not count.
  private func terms() throws -> [String] {
    var all: [String] = keys + tags
    if let keysFrom {
      let lines: [String] = try text(of: keysFrom).split(whereSeparator: \.isNewline)
        .map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.isEmpty }
      guard !lines.isEmpty else { throw ProgramFailure.usage("--keys-from \(keysFrom) has no key") }
      all += lines
    }
    var seen: Set<[UInt8]> = []
    return all.filter { seen.insert(Array($0.utf8)).inserted }
  }

  private func text(of file: String) throws -> String {
    func failure(_ cause: String) -> ProgramFailure {
      ProgramFailure(.localIO, code: .localIO, "--keys-from \(file) \(cause)")
    }
    guard file == "-" || file.hasPrefix("/dev/") else {
      do { return try TextFile.read(file, maxBytes: 16 << 20) } catch { throw failure("\(error)") }
    }
    guard let pipe = file == "-" ? FileHandle.standardInput : FileHandle(forReadingAtPath: file)
    else { throw failure("cannot be read") }
    guard let text = String(data: try pipe.readToEnd() ?? Data(), encoding: .utf8) else {
      throw failure("is not UTF-8 text")
    }
    return text
  }

  @MainActor
  private func erase(_ terms: [String], by client: DistlogClient, dryRun: Bool) async throws
    -> ErasureReport
  {
    guard terms.count <= EraseRequest.maxTerms else {
      throw ProgramFailure.usage(
        "\(terms.count) keys are too many for one erasure: the limit is \(EraseRequest.maxTerms)",
        hint: "divide the file, as with `split -l \(EraseRequest.maxTerms)`")
    }
    var request: EraseRequest = EraseRequest()
    request.log = log ?? ""
    let given: [[UInt8]] = try bytes(of: terms)
    if tags.isEmpty { request.keys = given } else { request.tags = given }
    (request.withTags, request.offsets) = (try bytes(of: withTag), offsets)
    request.deleted = deleted
    request.now = now
    request.dryRun = dryRun
    return ErasureReport(
      response: try await client.attemptErasure(request), kind: tags.isEmpty ? "key" : "tag",
      terms: terms)
  }

  /// Says what it waits for, once that has stayed the same for some seconds.
  @MainActor
  private func awaitSweep(_ id: UInt64, _ client: DistlogClient, _ notes: Notes) async throws
    -> String?
  {
    let last: Mutex<(text: String, since: ContinuousClock.Instant?)> = Mutex(("", nil))
    return try await client.awaitSweep(of: id) { [now] erasure in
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
        throw ValidationError("\(term.debugDescription) is not valid base64.")
      }
      return Array(data)
    }
  }
}
