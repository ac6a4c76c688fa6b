import ArgumentParser
import ClientProgram
import DistlogClient

import enum LogAPI.TimePoint

/// The settings of a group that `group create` sets, and that `group set` and `consume --group` can change.
struct GroupSettings: ParsableArguments {
  @Option(
    help: ArgumentHelp(
      "Move a record to this log after its last attempt. (default: retry for ever)",
      valueName: "log"))
  var deadLetterLog: String?

  @Option(
    help: ArgumentHelp(
      "Attempts before a dead letter or an alarm. auto outlasts outages: 5 while other records succeed, or else 10 minutes. (default: auto)",
      valueName: "n"), transform: AttemptsValue.read)
  var maxAttempts: AttemptsValue?

  @Option(
    help: ArgumentHelp(
      "Pause after a first failure; doubles up to 30s. (default: 200ms)", valueName: "duration"),
    transform: DurationValue.read)
  var retryDelay: DurationValue?

  @Option(
    help: ArgumentHelp(
      "How long a silent member keeps its slots. (default: 10s)", valueName: "duration"),
    transform: DurationValue.read)
  var session: DurationValue?

  @Option(
    help: ArgumentHelp(
      "How long one record may take before it fails. (default: 5m)", valueName: "duration"),
    transform: DurationValue.read)
  var processingLimit: DurationValue?

  func validate() throws {
    guard deadLetterLog != "" else { throw ValidationError("--dead-letter-log must not be empty.") }
    guard maxAttempts?.count ?? 1 > 0 else {
      throw ValidationError("--max-attempts must be at least 1.")
    }
  }

  var hasAutomaticAttempts: Bool { maxAttempts != nil && maxAttempts?.count == nil }
  var isEmpty: Bool { options == GroupOptions() && maxAttempts == nil }

  var options: GroupOptions {
    var options = GroupOptions()
    options.deadLetterLog = deadLetterLog
    options.maxAttempts = maxAttempts?.count
    options.retryDelay = retryDelay?.duration
    options.session = session?.duration
    options.processingLimit = processingLimit?.duration
    return options
  }
}

struct AttemptsValue: ArgumentValue {
  static let forms: String = "a number, or auto"
  /// nil for auto.
  let count: Int?

  static func parse(_ text: String) -> AttemptsValue? {
    text == "auto" ? AttemptsValue(count: nil) : Int(text).map { AttemptsValue(count: $0) }
  }
}

/// The source of a group: names of logs, and prefixes.
struct SourceLogs {
  let logs: [String]

  /// - Parameter words: each may be a list with commas.
  init(_ words: [String]) throws(ProgramFailure) {
    logs = words.flatMap { $0.split(separator: ",", omittingEmptySubsequences: false) }.map(
      String.init)
    guard !logs.contains("") else {
      throw ProgramFailure.usage(
        "a log's name is empty; nothing was done",
        hint: "is a shell variable unset? The default log has the name default")
    }
  }

  /// The log, if the source is just one.
  var single: String? { logs.count == 1 && !logs[0].hasSuffix("*") ? logs[0] : nil }

  func start(_ position: StartPosition, _ client: DistlogClient) async throws -> GroupOptions.Start
  {
    switch position {
    case .earliest: return .earliest
    case .next: return .next
    case .time(let time): return .time(time.resolved(now: WallClock.now))
    case .offset, .tail, .cursor:
      guard let single else {
        throw ProgramFailure.usage(
          "with several logs, a group starts at earliest, latest or a time: each log has offsets of its own"
        )
      }
      let start = try await position.resolved(by: client, in: single)
      if case .offset(let offset) = start { return .offset(offset) }
      do {
        return .offset(try await client.offset(of: start, in: single))
      } catch {
        guard error.reason == .partitionNeeded else { throw error }
        throw ProgramFailure.usage(
          "in a topic, a group starts at earliest, latest or a time: each partition has offsets of its own"
        )
      }
    }
  }
}
