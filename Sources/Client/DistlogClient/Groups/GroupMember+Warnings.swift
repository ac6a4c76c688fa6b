internal import LogAPI

extension GroupMember.Event {
  package var warning: String {
    switch self {
    case .recordFailed(let log, let offset, let attempt, let error):
      "offset \(offset) of \(log), attempt \(attempt): \(error)"
    case .batchFailed(let count, let error):
      "a batch of \(count) records has failed, and comes again in parts: \(error)"
    case .deadLetter(let log, let offset): "offset \(offset) of \(log) has become a dead letter"
    case .recordsLost(let log, let count, _):
      "skipped records of \(log.isEmpty ? "some logs" : log) that were already deleted"
        + (count > 0 ? ": \(DecimalText.grouped(count))" : "")
    case .groupPaused: "the group is paused; waiting until it is resumed"
    case .sessionLost: "the session has ended; joining again, and uncommitted records come again"
    case .retrying(let error), .outputRefused(let error): "\(error.message); trying again"
    }
  }
}
