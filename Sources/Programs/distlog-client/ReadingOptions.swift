import ArgumentParser
import ClientProgram
import DistlogClient
import Foundation

import enum LogAPI.TimePoint

import struct LogAPI.RecordText

extension RecordText.Encoding: ExpressibleByArgument {}

/// The flags shared by `consume`, `cat` and `tail`: how much to read and how to print records.
struct ReadingOptions: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "The log to read (DISTLOG_LOG). Several, in the order of their commits: a,b or 'orders-*' or '*'.",
      valueName: "name"))
  var log: String?

  @Argument(
    help: ArgumentHelp(
      "Instead of --log: names of logs, or prefixes that end in *.", valueName: "log"))
  var logs: [String] = []

  @Flag(help: "Read the log as a whole topic even if it has only one partition.")
  var allPartitions: Bool = false

  var named: String? { logs.isEmpty ? log : logs.joined(separator: ",") }

  /// The names and prefixes if several logs are read; otherwise empty.
  @MainActor
  func several(_ context: VerbContext) throws -> [String] {
    let text = try context.log(named)
    return text.contains { $0 == "," || $0 == "*" }
      ? text.split(separator: ",", omittingEmptySubsequences: false).map(String.init) : []
  }

  @Option(name: .short, help: ArgumentHelp("Stop after this many records.", valueName: "n"))
  var number: UInt64?

  @Option(
    help: ArgumentHelp(
      "Stop after printing this many bytes of values.", valueName: "size"),
    transform: ByteCountValue.read)
  var maxBytes: ByteCountValue?

  @Option(help: "Output format.")
  var frame: Framing?

  @Option(
    help: ArgumentHelp("Output format with escapes: \(RecordFormat.help).", valueName: "format"))
  var format: String?

  @Option(
    help: "Print JSON lines as HTTP does. A value that does not fit this encoding gets the next.")
  var encoding: RecordText.Encoding?

  @Flag(help: "Include every record acknowledged before this command started (linearizable read).")
  var linearizable = false

  @Option(
    help: "What to do if records are missed: deleted ones, or the newest if there is no leader.")
  var onLost: OnLost = .fail

  @Option(
    help: ArgumentHelp("Print only records with exactly this key. Repeatable.", valueName: "key"))
  var keyFilter: [String] = []

  @Option(
    help: ArgumentHelp(
      "Print only records with this tag, or with a key of --key-filter. Repeatable.",
      valueName: "tag"))
  var tagFilter: [String] = []

  @Option(
    help: ArgumentHelp("Print only records that also have this tag. Repeatable.", valueName: "tag"))
  var withTag: [String] = []

  var hasFilter: Bool { !keyFilter.isEmpty || !tagFilter.isEmpty || !withTag.isEmpty }

  enum OnLost: String, CaseIterable, ExpressibleByArgument {
    case fail
    case skip
  }

  func validate() throws {
    guard logs.isEmpty || log == nil else {
      throw ValidationError("Name the logs once: as arguments or with --log.")
    }
    _ = try RecordWriter.chosen(frame, format)
    if keyFilter.contains("") { throw ValidationError("--key-filter must not be empty.") }
    if tagFilter.contains("") { throw ValidationError("--tag-filter must not be empty.") }
    if withTag.contains("") { throw ValidationError("--with-tag must not be empty.") }
    guard encoding == nil || format == nil && frame ?? .json == .json else {
      throw ValidationError("--encoding is for --frame json.")
    }
  }

  @MainActor
  func run(
    from start: StartPosition, to stop: StopPosition?, _ context: VerbContext,
    cursor: (name: String, interval: CursorKeeper.Interval)? = nil, isBackward: Bool = false,
    after: Guard? = nil
  ) async throws {
    var options = ConsumeOptions()
    options.logs = try several(context)
    if allPartitions {
      options = ConsumeOptions(log: try context.topic(named, for: "--all-partitions"))
      options.readsAllPartitions = true
      try start.checkForTopic()
      guard stop == nil || stop == .end else {
        throw ProgramFailure.usage("with --all-partitions, --to can only be end")
      }
    } else if options.logs.isEmpty {
      options = ConsumeOptions(log: try context.log(named))
    } else {
      try checkForSeveral(start, stop, hasCursor: cursor != nil)
    }
    options.stop = stop?.resolved(now: WallClock.now) ?? .never
    options.lost = onLost == .skip ? .skip : .fail
    options.isLinearizable = linearizable
    options.keys = keyFilter.map { Array($0.utf8) }
    options.tags = tagFilter.map { Array($0.utf8) }
    (options.withTags, options.after) = (withTag.map { Array($0.utf8) }, after)
    if isBackward {
      guard !options.readsSeveral else {
        throw ProgramFailure.usage("--backward reads a single log")
      }
      (options.isBackward, options.limit) = (true, number)
      options.wantsGuard = hasFilter && onLost == .fail
    }
    if let number { options.maxRecords = UInt32(clamping: min(number, 10_000)) }
    var limits = ConsumeRun.Limits()
    limits.records = number
    limits.bytes = maxBytes?.bytes
    let client = try context.client()
    options.start = try await start.resolved(by: client, in: options.log)
    if case .time(let time) = options.stop, time <= WallClock.now {
      // Convert a stop time in the past to an offset now, so that the read does not wait for newer records.
      let found: FoundOffset = try await client.findOffset(in: options.log, at: time)
      options.stop = .offset(found.offset)
      if found.isAtEnd, onLost == .fail {
        // The server may lag. Asking for the end makes it catch up, or fails without a leader.
        _ = try await client.endOffset(of: options.log)
        options.stop = .offset(try await client.findOffset(in: options.log, at: time).offset)
      }
    }
    var keeper: CursorKeeper?
    if let cursor {
      (options, keeper) = try await client.resume(cursor.name, options, every: cursor.interval)
    }
    let run = ConsumeRun(
      client: client, writer: try writer(context, isForSeveral: !options.logs.isEmpty),
      limits: limits, keeper: keeper,
      output: context.output, notes: context.notes, interrupt: .shared)
    // Ctrl-C cancels this task, which ends the wait for the next batch.
    let reading = Task { [options] in try await run.run(options) }
    Interrupt.shared.handle { reading.cancel() }
    // Without these, a read that waits for records would go on although nobody processes them.
    let loss = Task { [keeper] in if await keeper?.loss() != nil { reading.cancel() } }
    defer { loss.cancel() }
    if options.stop == .never {
      Thread.detachNewThread { [output = context.output] in
        output.waitUntilReaderIsGone()
        reading.cancel()
      }
    }
    try await reading.value
  }

  private func checkForSeveral(_ start: StartPosition, _ stop: StopPosition?, hasCursor: Bool)
    throws(ProgramFailure)
  {
    func refuse(_ what: String) -> ProgramFailure {
      ProgramFailure.usage("with several logs, \(what)")
    }
    switch start {
    case .earliest, .next, .time: break
    default:
      throw refuse("a read starts at earliest, latest or a time: each log has offsets of its own")
    }
    guard stop == nil || stop == .end else { throw refuse("--to can only be end") }
    guard !hasCursor, !hasFilter else {
      throw refuse("there is no --cursor, no --key-filter, no --tag-filter and no --with-tag")
    }
  }

  /// `-o json` also prints records as JSON, unless --frame or --format is given.
  ///
  /// - Parameter isPrinted: false if the records go to a command, and not to standard output.
  @MainActor
  func writer(_ context: VerbContext, isForSeveral: Bool, isPrinted: Bool = true) throws
    -> RecordWriter
  {
    let chosen: RecordWriter? =
      try encoding.map { .records(RecordText(preferring: $0, in: "")) }
      ?? RecordWriter.chosen(frame, format) ?? (context.isJSON ? .framing(.json) : nil)
    if isPrinted, context.output.isTerminal {
      return .escaping(chosen ?? .format(RecordFormat(forTerminalWithLog: isForSeveral)))
    }
    return try chosen ?? (isForSeveral ? .format(RecordFormat("%l\t%v")) : .framing(.lines))
  }
}

extension RecordWriter {
  /// What --frame or --format asks for; nil without them.
  static func chosen(_ frame: Framing?, _ format: String?) throws -> RecordWriter? {
    guard let format else { return frame.map { RecordWriter.framing($0) } }
    guard frame == nil else { throw ValidationError("Give --frame or --format, not both.") }
    do {
      return .format(try RecordFormat(format))
    } catch {
      throw ValidationError("--format: \(error.reason).")
    }
  }
}

extension StartPosition {
  func checkForTopic() throws(ProgramFailure) {
    switch self {
    case .earliest, .next, .tail, .time: return
    case .offset, .cursor:
      throw ProgramFailure.usage(
        "in all partitions, a position is earliest, latest, tail:N or a time",
        hint: "each partition has offsets of its own; name one, as in NAME@2")
    }
  }

  /// Throws if a cursor does not exist. The server would take its mistyped name for the start of the log.
  func resolved(by client: DistlogClient, in log: String) async throws -> ConsumeOptions.Start {
    switch self {
    case .earliest: .earliest
    case .next: .next
    case .tail(let count): .tail(count)
    case .cursor(let name): try await client.existingCursor(name, in: log).start
    case .offset(let offset): .offset(offset)
    case .time(let time):
      switch time.resolved(now: WallClock.now) {
      case 0: .earliest  // 1970 or before, which is older than any record
      case let nanoseconds: .time(nanoseconds)
      }
    }
  }
}

extension StopPosition {
  func resolved(now: UInt64) -> ConsumeOptions.Stop {
    switch self {
    case .end: .end
    case .offset(let offset): .offset(offset)
    case .time(let time): .time(time.resolved(now: now))
    }
  }
}

extension Cursor {
  /// Only the name lets the server see that an erasure has removed a change ahead of the cursor.
  fileprivate var start: ConsumeOptions.Start { lost > 0 ? .cursor(name) : .offset(nextOffset) }
}
