import ArgumentParser
import ClientProgram
import DistlogClient
import LogAPI

import struct DistlogClient.Guard

extension Partitioner: ArgumentValue {
  static let forms: String = "murmur2 or crc32"

  static func parse(_ text: String) -> Partitioner? { Partitioner(rawValue: text) }
}

extension Guard: ArgumentValue {
  static let forms: String =
    "what `consume --key-filter` prints after \"unchanged since\", or an offset"

  static func parse(_ text: String) -> Guard? { Guard(text: text) }
}

struct ProduceCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "produce",
    abstract: "Write records: values, files, or standard input.",
    discussion: """
        distlog-client produce --log greetings hello world
        seq 1 1000 | distlog-client produce
        distlog-client produce --file orders.txt --key-sep :
        distlog-client produce --log payments --partitioner murmur2 --key-sep : alice:12 bob:7
        distlog-client produce --log prices --key apple --tombstone
        distlog-client produce --log emails --id welcome-17 --delay 10m '{"user":17}'
        distlog-client produce --log accounts --key alice --unchanged-since 0 --id open-alice '{"opened":true}'

      --frame sets the input format. lines: one record per line, including empty lines. nul: records end with a zero \
      byte. length: a 4-byte big-endian length before each record, for binary data. json: one object per line, as \
      `consume --frame json` prints it or as HTTP takes it, such as {"key":"ada","id":"e1","value":{"paid":7}}. Strings \
      that may be text or base64 need --encoding. whole: one record per file.

      --delay and --at need a queue; see `help queue`. --id needs a queue or an indexed log. A JSON line can have its own \
      "id", "tags", "delay" (seconds, or as in "10m") or "at".

      --unchanged-since needs an indexed log. It writes the whole input or nothing, and exits with 13 after a conflict. \
      `consume --key-filter` reports the guard to give.

      Records are written in order; after a failure, no later record is written. -o json prints the result on standard \
      output, with `offset` and `lastOffset`.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Argument(help: "Values to write, one record each, instead of files.")
  var values: [String] = []

  @Option(help: ArgumentHelp("The log to write to. (DISTLOG_LOG)", valueName: "name"))
  var log: String?

  @Option(
    help:
      "Write each record to the partition of its key: murmur2 as Kafka's Java client does, crc32 as librdkafka and kcat do.",
    completion: .list(Partitioner.allCases.map(\.rawValue)), transform: Partitioner.read
  )
  var partitioner: Partitioner?

  @Option(help: ArgumentHelp("A file to read; - is standard input. Repeatable.", valueName: "path"))
  var file: [String] = []

  @Option(help: "Input format.")
  var frame: Framing = .lines

  @Option(
    help: "What the keys, values and header values of --frame json are, if a line does not say.")
  var encoding: LineEncoding.Name?

  @Option(
    name: .customLong("record-key"),
    help: ArgumentHelp(
      "The key of records that have none in the input. After `produce`, --key means the same; before it, the TLS key.",
      valueName: "text"))
  var recordKey: String?

  @Flag(help: "Delete the key that --key names: write one record with a null value.")
  var tombstone: Bool = false

  @Option(
    help: ArgumentHelp(#"Separator between key and value, such as : or '\t'."#, valueName: "text"),
    transform: SeparatorValue.read)
  var keySep: SeparatorValue?

  @Option(
    name: [.customShort("H"), .long],
    help: ArgumentHelp("A header for every record. Repeatable.", valueName: "name=value"),
    transform: HeaderValue.read)
  var header: [HeaderValue] = []

  @Option(
    parsing: .unconditional,  // so that -1h is a value, not a flag
    help: ArgumentHelp("Timestamp of records without one: \(TimePoint.forms).", valueName: "time"),
    transform: TimePoint.read)
  var timestamp: TimePoint?

  @Option(
    help: "The id of a single job or event. A queue or an indexed log drops a repeat of it."
  )
  var id: String?

  @Option(
    help: ArgumentHelp(
      "A tag for every record, which filters and guards can name. Repeatable.", valueName: "text"))
  var tag: [String] = []

  @Option(
    help: ArgumentHelp(
      "Write only if the history that has printed this guard is unchanged. An offset concerns the records' keys; 0 means that they are new.",
      valueName: "guard"), transform: Guard.read)
  var unchangedSince: Guard?

  @Option(
    help: ArgumentHelp(
      "A key for --unchanged-since, instead of the records' keys. Repeatable.", valueName: "key"))
  var guardKey: [String] = []

  @Option(
    help: ArgumentHelp(
      "A tag for --unchanged-since, instead of the records' keys. Repeatable.", valueName: "tag"))
  var guardTag: [String] = []

  @Option(
    help: ArgumentHelp("The jobs are due this long after their write.", valueName: "duration"))
  var delay: String?

  @Option(
    help: ArgumentHelp(
      "The jobs are due at this time: RFC 3339 (2030-01-31T12:00:00Z), or seconds since 1970.",
      valueName: "time"))
  var at: String?

  @Option(help: ArgumentHelp("Maximum records per request, up to 10000.", valueName: "n"))
  var batch = 10_000

  @Option(
    help: ArgumentHelp(
      "How long to wait for more records before a request is sent. (default: 5ms)",
      valueName: "duration"), transform: DurationValue.read)
  var linger: DurationValue?

  @Option(
    help: ArgumentHelp(
      "Maximum unacknowledged requests; more than 64 needs --no-idempotent.", valueName: "n"))
  var maxInFlight = 16

  @Flag(
    help:
      "Never retry: after a lost connection, unacknowledged records may or may not be in the log.")
  var noIdempotent = false

  @Option(
    help: ArgumentHelp(
      "Write only if the first record gets this offset and the others follow without gaps.",
      valueName: "offset"))
  var expectOffset: UInt64?

  @Option(help: "Print the offset of each record, or a JSON object per request.")
  var ackOutput: ProduceSettings.AckOutput = .none

  @Option(help: ArgumentHelp("Maximum records per second.", valueName: "n"))
  var rate: Double?

  var usableInFlight: Int {
    var options: ProducerOptions = ProducerOptions()
    (options.maxInFlight, options.isIdempotent) = (maxInFlight, !noIdempotent)
    options.partitioner = partitioner
    return options.usableInFlight
  }

  private func job() throws -> JobFields {
    var job = JobFields(id: id)
    do throws(JobTimeParser.Refusal) {
      if let delay { job.due = .after(try JobTimeParser.flags.delay(delay)) }
      if let at { job.due = .at(try JobTimeParser.flags.time(at)) }
    } catch {
      throw ValidationError(error.text)
    }
    return job
  }

  func validate() throws {
    guard (1...10_000).contains(batch) else {
      throw ValidationError("--batch must be 1 to 10000, the maximum of a request.")
    }
    try validateCount(maxInFlight, of: "--max-in-flight", upTo: 10_000)
    guard values.isEmpty || file.isEmpty else {
      throw ValidationError("Give values or --file, not both. --log names the log.")
    }
    if let timestamp, timestamp.resolved(now: WallClock.now) == 0 {
      // A timestamp of 0 in a request means "now".
      throw ValidationError("--timestamp must be after 1970-01-01T00:00:00Z.")
    }
    guard partitioner == nil || expectOffset == nil else {
      throw ValidationError(
        "--partitioner excludes --expect-offset: each partition has its own offsets.")
    }
    if tombstone {
      guard recordKey?.isEmpty == false else {
        throw ValidationError("--tombstone needs a --key that is not empty.")
      }
      guard values.isEmpty, file.isEmpty, keySep == nil, frame == .lines else {
        throw ValidationError(
          "A tombstone has no value: --tombstone excludes values, --file, --frame and --key-sep.")
      }
    }
    guard id != "" else { throw ValidationError("--id must not be empty.") }
    guard !(tag + guardKey + guardTag).contains("") else {
      throw ValidationError("--tag, --guard-key and --guard-tag must not be empty.")
    }
    guard unchangedSince != nil || guardKey.isEmpty && guardTag.isEmpty else {
      throw ValidationError("--guard-key and --guard-tag need --unchanged-since.")
    }
    guard delay == nil || at == nil else {
      throw ValidationError("Give --delay or --at, not both.")
    }
    guard try job().isEmpty || partitioner == nil else {
      throw ValidationError(
        "--partitioner excludes --id, --delay and --at: a queue has one partition.")
    }
    if let rate, rate <= 0 { throw ValidationError("--rate must be above 0.") }
    try validateFrame()
  }

  private func validateFrame() throws {
    guard values.isEmpty || [.lines, .whole].contains(frame) else {
      throw ValidationError(
        "--frame \(frame.rawValue) is for standard input and --file; an argument is written as it is."
      )
    }
    guard frame != .json || keySep == nil else {
      throw ValidationError("--frame json excludes --key-sep: its lines have \"key\".")
    }
    guard frame == .json || encoding == nil else {
      throw ValidationError("--encoding needs --frame json.")
    }
    guard frame != .lines || !values.isEmpty || keySep?.bytes.contains(0x0A) != true else {
      throw ValidationError("A newline ends a line: this --key-sep needs --frame nul or whole.")
    }
  }

  /// Throws if the first value may be meant as the name of a log, as which other commands take their argument. Before further
  /// values, any name is. A single value is one only if that log exists, as in `seq 3 | produce orders`.
  @MainActor
  private func refuseLogAsValue(_ client: DistlogClient, target: String, isNamed: Bool) async throws
  {
    guard log == nil, let first = values.first, LogName.isLog(first) else { return }
    guard values.count == 1 || isNamed else {
      throw ProgramFailure.usage(
        "several values need --log, because \"\(first)\" may be meant as the name of a log; nothing was written",
        hint:
          "write `produce --log \(first) VALUE...`; if all arguments are records, add --log \(target)"
      )
    }
    let end = ContinuousClock.now + client.configuration.timeout
    while true {
      do throws(DistlogError) {
        _ = try await client.describeLog(first)
        break
      } catch {
        guard error.isTransient else { return }
        // Only the leader knows that a log is missing, and a write outlasts an election.
        guard error.reason == .noLeader || error.reason == .notReady, ContinuousClock.now < end
        else {
          var failure: ProgramFailure = ProgramFailure(error)
          failure.message += "; no record was written"
          failure.metadata["acknowledged"] = "0"
          throw failure
        }
      }
      try await Task.sleep(for: .milliseconds(50))
    }
    throw ProgramFailure.usage(
      "\"\(first)\" is the name of a log, but the arguments of produce are records; nothing was written",
      hint:
        "write `produce --log \(first) VALUE...`; for a record with this text, add --log \(target)"
    )
  }

  func run(_ context: VerbContext) async throws {
    var settings = ProduceSettings()
    settings.log =
      try partitioner == nil ? context.log(log) : context.topic(log, for: "--partitioner")
    settings.partitioner = partitioner
    settings.framing = frame
    settings.encoding = encoding
    settings.key = recordKey.map { Array($0.utf8) }
    settings.isTombstone = tombstone
    settings.keySeparator = keySep?.bytes ?? []
    settings.headers = header.map(\.header) + tag.map { .init(tag: $0) }
    if var seen = unchangedSince {
      guard !LogName.isDefault(settings.log) else {
        throw ProgramFailure.usage(
          "--unchanged-since needs an indexed log, and the log \"default\" cannot have an index",
          hint: "name a log with --log; `distlog-client log create NAME --index on` creates one")
      }
      seen.keys += guardKey.map { Array($0.utf8) }
      seen.tags += guardTag.map { Array($0.utf8) }
      settings.guards = [seen]
    }
    settings.timestamp = timestamp?.resolved(now: WallClock.now) ?? 0
    settings.job = try job()
    settings.maxRecords = batch
    if let linger { settings.linger = linger.duration }
    settings.maxInFlight = usableInFlight
    settings.isIdempotent = !noIdempotent
    settings.expectedOffset = expectOffset
    settings.ackOutput = ackOutput
    settings.printsResult = context.isJSON && ackOutput == .none
    settings.rate = rate
    let client: DistlogClient = try context.client()
    try await refuseLogAsValue(
      client, target: LogName.meant(by: settings.log), isNamed: !settings.log.isEmpty)
    let run = try ProduceRun(
      settings, client: client, output: context.output, notes: context.notes, interrupt: .shared)
    try await run.run(values: values, files: file)
  }
}
