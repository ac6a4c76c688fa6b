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
        distlog-client log set prices --compact on --dry-run

      Overrides the retention in the servers' configuration. Asks for confirmation if the new limits remove records \
      immediately, compaction is to remove more, or the log is to expire.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: LogArgument

  @OptionGroup var settings: LogSettingOptions

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    // Not in `validate`, whose error would hide that of a misspelled flag.
    guard settings.options != LogOptions() else {
      throw ProgramFailure.usage(
        "nothing to set: give --retention-bytes, --retention-age or another setting",
        hint: "`distlog-client log set --help` lists the flags")
    }
    let log = try target.name(context)
    // The right to change a log does not include the right to describe it.
    try await settings.requireCompaction {
      (try? await context.client().describeLog(log))?.compacts ?? true
    }
    let goesOn = try await confirmation.permits(context, on: log) {
      try LogName.refusePartition(log)
      return try await effect(context.client(), settings.options, on: log)
    }
    guard goesOn else { return }
    let description = try await context.client().updateLog(log, settings.options)
    try context.show(json: description.json, table: description.table)
  }

  /// Returns which records are past the new limits, unless the old limits remove them, too.
  @MainActor
  private func effect(
    _ client: DistlogClient, _ options: LogOptions, on log: String
  ) async throws(DistlogError) -> Confirmation.Effect {
    let mayRemove = RetentionCut.mayRemove(options)
    var previews: [LogPreview] = [try await client.preview(log, mayRemove ? options : nil)]
    let there: LogDescription = previews[0].log
    for name in there.otherPartitions where mayRemove {
      previews.append(try await client.preview(name, options))
    }
    let cuts: [RetentionCut] = previews.map { RetentionCut($0) }
    let (cut, removed): (RetentionCut, Int) = (cuts[0], cuts.reduce(0) { $0 + $1.records })
    var changes: [String] = []
    if removed > cut.records {
      changes.append(
        "permanently remove records from the partitions of log \"\(there.name)\" on every server, within seconds: "
          + "\(DecimalText.grouped(removed)) in all")
    } else if removed > 0 {
      let hasAge = options.retentionMilliseconds ?? there.retentionMilliseconds > 0
      let when = hasAge && LogName.isDefault(log) ? "as their segments expire" : "within seconds"
      changes.append(
        "permanently remove records from log \"\(there.name)\" on every server, \(when): \(cut.text)"
      )
    }
    let compacted: UInt64 = previews.reduce(0) { $0 + $1.compacted }
    let isPartial: Bool = previews.contains(where: \.isPartial)
    if compacted > 0 || isPartial {
      changes.append(
        "permanently remove \(isPartial ? "at least " : "")\(RecordsText.count(compacted)) from log \"\(there.name)\", keeping the latest of each key"
      )
    }
    if there.compacts, options.compacts != false, let time = options.tombstoneRetention,
      time < there.tombstoneRetention
    {
      changes.append(
        "remove the tombstones of log \"\(there.name)\" sooner, so that slow consumers can miss deletions"
      )
    }
    if let time = options.expires, time < .max {
      changes.append("permanently delete log \"\(there.name)\" at \(CalendarTime.format(time))")
    }
    var effect = Confirmation.Effect()
    if !changes.isEmpty { effect.text = changes.joined(separator: ", and ") }
    effect.json.set("removedRecords", UInt64(removed) + compacted)
    effect.json.set("estimated", isPartial)
    effect.json.set("startOffset", cut.removed.upperBound)
    effect.json.set("endOffset", there.offsets.upperBound)
    return effect
  }
}

struct LogTruncateCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "truncate", abstract: "Delete the records before an offset, on every server.",
    discussion: """
        distlog-client log truncate orders --before 5000 --dry-run
        distlog-client log truncate orders --before 5000 --yes

      The records are deleted permanently. Later records keep their offsets; deleted offsets are never reused.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @OptionGroup var target: LogArgument

  @Option(help: ArgumentHelp("The first offset to keep.", valueName: "offset"))
  var before: UInt64

  @OptionGroup var confirmation: Confirmation

  func run(_ context: VerbContext) async throws {
    let goesOn = try await confirmation.permits(context, on: target.name(context)) {
      try await effect(context)
    }
    guard goesOn else { return }
    do {
      let description = try await context.client().truncateLog(target.name(context), before: before)
      let left = RecordsText.format(description.offsets, gaps: description.removedRecords)
      try context.show(
        json: description.json, table: "log \"\(description.explicitName)\" now holds \(left)\n")
    } catch let error as DistlogError where error.reason == .offsetOutOfRange {
      throw Self.beyondEnd(before, end: error.metadata["end"].flatMap(UInt64.init))
    }
  }

  @MainActor
  private func effect(_ context: VerbContext) async throws -> Confirmation.Effect {
    let preview: LogPreview = try await context.client().preview(
      target.name(context), before: before)
    let there: LogDescription = preview.log
    guard before <= there.offsets.upperBound else {
      throw Self.beyondEnd(before, end: there.offsets.upperBound)
    }
    let start = there.offsets.lowerBound
    let removed = start..<max(start, before)
    var effect = Confirmation.Effect()
    let records: Int = removed.count - Int(clamping: preview.gaps)
    if records > 0 {
      effect.text =
        "permanently remove records from log \"\(there.explicitName)\" on every server: \(RecordsText.format(removed, gaps: preview.gaps))"
    }
    effect.json.set("removedRecords", records)
    effect.json.set("startOffset", removed.upperBound)
    effect.json.set("endOffset", there.offsets.upperBound)
    return effect
  }

  private static func beyondEnd(_ before: UInt64, end: UInt64?) -> ProgramFailure {
    var failure = ProgramFailure(
      .offsetOutOfRange, code: .offsetOutOfRange,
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
