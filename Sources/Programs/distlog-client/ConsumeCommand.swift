import ArgumentParser
import ClientProgram
import DistlogClient
import LogAPI

import struct DistlogClient.Guard

struct ConsumeCommand: Verb {
  static let configuration = CommandConfiguration(
    commandName: "consume",
    abstract: "Print records.",
    discussion: """
        distlog-client consume --from tail:10 --follow
        distlog-client consume --from 100 --to 200
        distlog-client consume --from @-1h --format '%o %t %k %v'
        distlog-client consume --cursor billing --follow | ./billing
        distlog-client consume payments@2 --from 100
        distlog-client consume orders --group billing --follow --exec ./bill
        distlog-client consume accounts --key-filter alice --backward -n 3

      Stops at the end of the log, unless you give --follow or --from latest. With --to OFFSET or --to @TIME, waits for \
      records that are not written yet. With --cursor, the cluster remembers what was printed, and the next run continues there; \
      --from then applies to the first run only. A record counts as processed when it has left the pipe; if the \
      program that has read it may still fail, or if several workers share the log, use --group with --exec. To copy binary records unchanged, use --frame length with both `consume` and \
      `produce`.

      With --key-filter or --tag-filter, the summary on standard error ends with the guard for `produce --unchanged-since` and --after; \
      -o json calls it `unchangedSince`. An indexed log finds such records without a scan.
      """)

  @OptionGroup(visibility: ConnectionOptions.visibility) var connection: ConnectionOptions

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp(
      "Start position: \(StartPosition.forms). TIME: \(TimePoint.forms). (default: earliest)",
      valueName: "position"), transform: StartPosition.read)
  var from: StartPosition?

  @Option(
    parsing: .unconditional,
    help: ArgumentHelp("Stop position: \(StopPosition.forms).", valueName: "position"),
    transform: StopPosition.read)
  var to: StopPosition?

  @Option(
    help: ArgumentHelp(
      "Go on after the history that has printed this guard. Fails if that has changed, as by an erasure or a restore.",
      valueName: "guard"), transform: Guard.read)
  var after: Guard?

  @Flag(name: .shortAndLong, help: "Print new records as they are written.")
  var follow = false

  @Flag(help: "Print the same records, but the newest first.")
  var backward: Bool = false

  @Option(
    help: ArgumentHelp("Continue at this cursor, and commit what is printed.", valueName: "name"),
    completion: Completion.cursors)
  var cursor: String?

  @Option(
    help: ArgumentHelp(
      "How often to commit the cursor: \(CommitInterval.forms). (default: 1s)",
      valueName: "interval"), transform: CommitInterval.read)
  var commitEvery: CommitInterval?

  @OptionGroup var reading: ReadingOptions
  @OptionGroup(title: "Group") var membership: MembershipOptions

  func validate() throws {
    guard !follow || to == nil else {
      throw ValidationError("Give --to or --follow, not both.")
    }
    guard cursor != nil || commitEvery == nil else {
      throw ValidationError("--commit-every needs --cursor.")
    }
    guard !backward || !follow && from != .next && cursor == nil && membership.group == nil else {
      throw ValidationError("--backward excludes --follow, --from latest, --cursor and --group.")
    }
    guard after == nil || from == nil && !backward && cursor == nil && membership.group == nil
    else {
      throw ValidationError("--after excludes --from, --backward, --cursor and --group.")
    }
    guard membership.group != nil else { return }
    guard cursor == nil, to == nil || to == .end, reading.keyFilter.isEmpty, reading.withTag.isEmpty
    else {
      throw ValidationError("--group excludes --cursor, --to, --key-filter and --with-tag.")
    }
    try membership.validate(with: reading)
  }

  func run(_ context: VerbContext) async throws {
    let follows = follow || (from == .next && to == nil)
    if let group = membership.group {
      return try await membership.run(
        group, from: from, follows: follows, reading, context)
    }
    try await reading.run(
      from: from ?? .earliest, to: follows ? nil : to ?? .end, context,
      cursor: cursor.map { ($0, commitEvery?.interval ?? .time(.seconds(1))) },
      isBackward: backward, after: after
    )
  }
}

struct CommitInterval: ArgumentValue {
  static let forms = "a duration, such as 500ms, or a number of records"
  let interval: CursorKeeper.Interval

  static func parse(_ text: String) -> CommitInterval? {
    if let count = UInt64(text), count > 0 { return CommitInterval(interval: .records(count)) }
    return DurationValue.parse(text).map { CommitInterval(interval: .time($0.duration)) }
  }
}
