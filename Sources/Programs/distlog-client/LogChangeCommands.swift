import ArgumentParser
import ClientProgram
import DistlogClient
import JSON
import LogAPI

struct LogSetCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "set", abstract: "Change the settings of a log, on every server.",
    discussion: """
        distlog-client log set --retention-bytes 10GiB --retention-age 7d
        distlog-client log set --retention-age none
        distlog-client log set orders --read-only on

      Overrides the retention in the servers' configuration. Asks for confirmation if the new limits remove records \
      immediately, or the log is to expire.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: LogArgument

  @OptionGroup var settings: LogSettingOptions

  @OptionGroup var confirmation: Confirmation

  func validate() throws {
    guard settings.options != LogOptions() else {
      throw ValidationError(
        "nothing to set: give --retention-bytes, --retention-age or another setting")
    }
  }

  @MainActor
  func run(_ context: VerbContext) async throws {
    let log = try target.name(context)
    let goesOn = try await confirmation.permits(context, on: log) {
      try LogName.refusePartition(log)
      return try await effect(context.client(), settings.options, on: log)
    }
    guard goesOn else { return }
    let description = try await context.client().updateLog(log, settings.options)
    try context.show(json: description.json.text, table: description.table)
  }

  /// Returns which records are past the new limits, unless the old limits remove them, too.
  @MainActor
  private func effect(
    _ client: DistlogClient, _ options: LogOptions, on log: String
  ) async throws(DistlogError) -> Confirmation.Effect {
    let mayRemove = RetentionCut.mayRemove(options)
    let (there, start) = try await client.preview(log, mayRemove ? options : nil)
    let cut = RetentionCut(there, options, start: start, now: WallClock.now)
    var effect = Confirmation.Effect()
    if !cut.removed.isEmpty {
      let hasAge = options.retentionMilliseconds ?? there.retentionMilliseconds > 0
      let when = hasAge && LogName.isDefault(log) ? "as their segments expire" : "within seconds"
      effect.text =
        "permanently remove records from log \"\(there.name)\" on every server, \(when): \(cut.text)"
    }
    var (removed, isEstimate) = (cut.removed.count, cut.isEstimate)
    for name in there.otherPartitions where mayRemove {
      let (partition, start) = try await client.preview(name, options)
      let cut = RetentionCut(partition, options, start: start, now: WallClock.now)
      (removed, isEstimate) = (removed + cut.removed.count, isEstimate || cut.isEstimate)
    }
    if removed > cut.removed.count {
      effect.text =
        "permanently remove records from the partitions of log \"\(there.name)\" on every server, within seconds: "
        + "\(DecimalText.grouped(removed)) in all"
    }
    if let time = options.expires, time < .max {
      let deletion = "permanently delete log \"\(there.name)\" at \(CalendarTime.format(time))"
      effect.text = effect.text.map { "\($0), and \(deletion)" } ?? deletion
    }
    effect.json.set("removedRecords", removed)
    effect.json.set("estimated", isEstimate)
    effect.json.set("startOffset", cut.removed.upperBound)
    effect.json.set("endOffset", there.offsets.upperBound)
    return effect
  }
}

struct LogTruncateCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "truncate", abstract: "Delete the records before an offset, on every server.",
    discussion: """
        distlog-client log truncate --before 5000 --dry-run
        distlog-client log truncate --before 5000 --yes

      The records are deleted permanently. Later records keep their offsets; deleted offsets are never reused.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: LogArgument

  @Option(help: ArgumentHelp("The first offset to keep.", valueName: "offset"))
  var before: UInt64

  @OptionGroup var confirmation: Confirmation

  @MainActor
  func run(_ context: VerbContext) async throws {
    let goesOn = try await confirmation.permits(context, on: target.name(context)) {
      try await effect(context)
    }
    guard goesOn else { return }
    do {
      let description = try await context.client().truncateLog(target.name(context), before: before)
      let left = RecordsText.format(description.offsets)
      try context.show(
        json: description.json.text, table: "log \"\(description.name)\" now holds \(left)\n")
    } catch let error as DistlogError where error.reason == "OFFSET_OUT_OF_RANGE" {
      throw Self.beyondEnd(before, end: error.metadata["end"].flatMap(UInt64.init))
    }
  }

  @MainActor
  private func effect(_ context: VerbContext) async throws -> Confirmation.Effect {
    let there = try await context.client().preview(target.name(context)).log
    guard before <= there.offsets.upperBound else {
      throw Self.beyondEnd(before, end: there.offsets.upperBound)
    }
    let start = there.offsets.lowerBound
    let removed = start..<max(start, before)
    var effect = Confirmation.Effect()
    if !removed.isEmpty {
      effect.text =
        "permanently remove records from log \"\(there.name)\" on every server: \(RecordsText.format(removed))"
        + (there.otherPartitions.isEmpty ? "" : ", only in partition 0 of \(there.partitions)")
    }
    effect.json.set("removedRecords", removed.count)
    effect.json.set("startOffset", removed.upperBound)
    effect.json.set("endOffset", there.offsets.upperBound)
    return effect
  }

  private static func beyondEnd(_ before: UInt64, end: UInt64?) -> ProgramFailure {
    var failure = ProgramFailure(
      .offsetOutOfRange, code: "OFFSET_OUT_OF_RANGE",
      "offset \(before) is beyond the end of the log: nothing was removed",
      hint: end.map { "the log's end offset is \($0)" })
    failure.metadata["offset"] = "\(before)"
    failure.metadata["end"] = end.map { "\($0)" }
    return failure
  }
}

enum Limit<Value: ArgumentValue>: ArgumentValue {
  case value(Value)
  case none

  static var forms: String { "\(Value.forms), or none" }

  static func parse(_ text: String) -> Limit? {
    text == "none" ? Limit.none : Value.parse(text).map { Limit.value($0) }
  }
}
