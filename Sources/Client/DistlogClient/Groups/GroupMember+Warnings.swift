internal import LogAPI

extension GroupMember {
  /// How to get the group's dead letters back.
  package func redriveHint() async -> String {
    let group: String = driver.group
    let found: GroupDescription? = try? await driver.client.describeGroup(group)
    let log: String = found?.options.deadLetterLog.map { " \($0)" } ?? ""
    return
      "`distlog-client group redrive \(group) --all` gives them back; to choose some, name their offsets in the dead-letter log\(log), not those in the source"
  }
}

extension GroupMember.Event {
  package var warning: String {
    switch self {
    case .recordFailed(let log, let offset, let attempt, let error):
      "offset \(offset) of \(log), attempt \(attempt): \(error)"
    case .batchFailed(let count, let error):
      "a batch of \(count) records has failed, and comes again in parts: \(error)"
    case .deadLetter(let log, let offset):
      "offset \(offset) of \(log) has become a dead letter, with an offset of its own in the dead-letter log"
    case .recordsLost(let log, let count, _):
      "skipped records of \(log.isEmpty ? "some logs" : log) that were already deleted"
        + (count > 0 ? ": \(DecimalText.grouped(count))" : "")
    case .groupPaused: "the group is paused; waiting until it is resumed"
    case .sessionLost: "the session has ended; joining again, and uncommitted records come again"
    case .retrying(let error), .outputRefused(let error): "\(error.message); trying again"
    }
  }
}
