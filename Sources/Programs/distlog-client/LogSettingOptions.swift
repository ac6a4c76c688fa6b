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
    let labels = Dictionary(grouping: Set(label)) { $0.prefix { $0 != "=" } }
    if let name = labels.filter({ $0.value.count > 1 }).keys.min() {
      throw ValidationError("--label \(name) is given with several values; a label has one")
    }
  }

  /// Throws if the times of compaction are set for a log that is not to be compacted.
  @MainActor
  func requireCompaction(ifOn isOn: () async throws -> Bool) async throws {
    let given: LogOptions = plain.options
    guard given.compactAfter != nil || given.tombstoneRetention != nil, given.compacts == nil,
      try await !isOn()
    else { return }
    throw ProgramFailure.usage(
      "--compact-after and --tombstone-retention are for a compacted log; nothing was done",
      hint: "add --compact on, or --compact off to keep them for later")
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
}

extension Limit {
  func number<Number>(or none: Number, _ convert: (Value) -> Number) -> Number {
    if case .value(let value) = self { convert(value) } else { none }
  }
}
