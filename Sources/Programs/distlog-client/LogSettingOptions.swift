import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

/// The flags of `log create` and `log set`.
struct LogSettingOptions: ParsableArguments {
  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Approximate maximum size, or none for no limit.", valueName: "size"),
    transform: Limit<ByteCountValue>.read)
  var retentionBytes: Limit<ByteCountValue>?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Maximum age of records, or none for no limit.", valueName: "duration"),
    transform: Limit<DurationValue>.read)
  var retentionAge: Limit<DurationValue>?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Number of records to keep, or none for no limit.", valueName: "n"),
    transform: Limit<RecordCount>.read)
  var retentionRecords: Limit<RecordCount>?

  @Option(help: "Keep records that a cursor has not passed yet, although they exceed these limits.")
  var retainForCursors: OnOff?

  @Option(help: "Keep only the latest record of each key, and records without a key.")
  var compact: OnOff?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "Compact only records older than this. (default: 10m)", valueName: "duration"),
    transform: DurationValue.read)
  var compactAfter: DurationValue?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "How long compaction keeps a tombstone. (default: 1d)", valueName: "duration"),
    transform: DurationValue.read)
  var tombstoneRetention: DurationValue?

  @Option(help: "Reject appends.")
  var readOnly: OnOff?

  @Option(help: "Store the batches of Kafka's producers as they were sent, with their compression.")
  var keepBatches: OnOff?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Delete the whole log after this time, or none.", valueName: "duration"),
    transform: Limit<DurationValue>.read)
  var expiresIn: Limit<DurationValue>?

  @Option(
    help: ArgumentHelp("A label; repeatable. An empty value removes it.", valueName: "name=value"))
  var label: [String] = []

  @Option(
    help: ArgumentHelp(
      "Number of partitions: the logs NAME, NAME@1 and so on. It can only grow.", valueName: "n"))
  var partitions: UInt32?

  enum OnOff: String, CaseIterable, ExpressibleByArgument {
    case on
    case off
  }

  struct RecordCount: ArgumentValue {
    static let forms = "a number from 1 to 2^53"
    let count: Int64

    static func parse(_ text: String) -> RecordCount? {
      Int64(text).flatMap { (1...1 << 53).contains($0) ? RecordCount(count: $0) : nil }
    }
  }

  func validate() throws {
    if case .value(let size)? = retentionBytes, size.bytes == 0 || size.bytes > 1 << 53 {
      throw ValidationError("--retention-bytes must be 1 to 2^53, or none")
    }
    for (flag, limit) in [("--retention-age", retentionAge), ("--expires-in", expiresIn)] {
      if case .value(let time)? = limit,
        time.duration < .milliseconds(1) || time.duration > .seconds(1 << 33)
      {
        throw ValidationError("\(flag) must be 1ms to 272 years, or none")
      }
    }
    if let partitions, partitions == 0 || partitions > LogName.maxPartitions {
      throw ValidationError("--partitions must be 1 to \(LogName.maxPartitions)")
    }
    guard label.allSatisfy({ $0.dropFirst().contains("=") }) else {
      throw ValidationError("--label must be name=value")
    }
  }

  var options: LogOptions {
    var options = LogOptions()
    options.retentionBytes = retentionBytes?.number(or: -1) { Int64($0.bytes) }
    options.retentionMilliseconds = retentionAge?.number(or: -1) {
      $0.duration.inNanoseconds / 1_000_000
    }
    options.retentionRecords = retentionRecords?.number(or: -1, \.count)
    options.retainsForCursors = retainForCursors.map { $0 == .on }
    options.isReadOnly = readOnly.map { $0 == .on }
    options.keepsBatches = keepBatches.map { $0 == .on }
    options.compacts = compact.map { $0 == .on }
    options.compactAfter = compactAfter?.duration
    options.tombstoneRetention = tombstoneRetention?.duration
    options.expires = expiresIn?.number(or: .max) {
      WallClock.now + UInt64($0.duration.inNanoseconds)
    }
    options.partitions = partitions
    for text in label {
      let name = text.prefix { $0 != "=" }
      options.labels[String(name)] = String(text.dropFirst(name.count + 1))
    }
    return options
  }

  /// Prints the log that has got these settings.
  @MainActor
  func show(_ log: LogDescription, _ context: VerbContext) throws {
    if !log.compacts, compact == nil, compactAfter != nil || tombstoneRetention != nil {
      context.notes.warn(
        "--compact-after and --tombstone-retention have no effect without --compact on")
    }
    if log.compacts, compact != nil,
      max(log.retentionBytes, log.retentionMilliseconds, log.retentionRecords) > 0
    {
      context.notes.warn(
        "retention also deletes the latest record of a key; set the log's limits to none to keep it"
      )
    }
    try context.show(json: log.json.text, table: log.table)
  }
}

extension Limit {
  fileprivate func number<Number>(or none: Number, _ convert: (Value) -> Number) -> Number {
    if case .value(let value) = self { convert(value) } else { none }
  }
}
