import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

/// The flags of `log create` and `log set`.
struct LogSettingOptions: ParsableArguments {
  @OptionGroup var plain: PlainLogFlags

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Delete the whole log after this time, or none.", valueName: "duration"),
    transform: Limit<AgeValue>.read)
  var expiresIn: Limit<AgeValue>?

  @Option(
    help: ArgumentHelp("A label; repeatable. An empty value removes it.", valueName: "name=value"))
  var label: [String] = []

  @Option(
    help: ArgumentHelp(
      "Number of partitions: the logs NAME, NAME@1 and so on. It can only grow.", valueName: "n"))
  var partitions: UInt32?

  func validate() throws {
    if case .value(let time)? = expiresIn {
      try PlainLogFlags.validate(milliseconds: time.milliseconds, of: "--expires-in")
    }
    if let partitions, partitions == 0 || partitions > LogName.maxPartitions {
      throw ValidationError("--partitions must be 1 to \(LogName.maxPartitions)")
    }
    guard label.allSatisfy({ $0.dropFirst().contains("=") }) else {
      throw ValidationError("--label must be name=value")
    }
  }

  var options: LogOptions {
    var options: LogOptions = plain.options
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
    let given: LogOptions = plain.options
    if !log.compacts, given.compacts == nil,
      given.compactAfter != nil || given.tombstoneRetention != nil
    {
      context.notes.warn(
        "--compact-after and --tombstone-retention have no effect without --compact on")
    }
    if log.compacts, given.compacts != nil,
      max(log.retentionBytes, log.retentionMilliseconds, log.retentionRecords) > 0
    {
      context.notes.warn(
        "retention also deletes the latest record of a key; set the log's limits to none to keep it"
      )
    }
    try context.show(json: log.json, table: log.table)
  }
}

extension Limit {
  func number<Number>(or none: Number, _ convert: (Value) -> Number) -> Number {
    if case .value(let value) = self { convert(value) } else { none }
  }
}
