package import CommitLog
package import Replication

/// The outcome of an append request.
package enum AppendOutcome: Equatable, Sendable {
  case appended(offset: UInt64, count: Int, term: UInt64, isDuplicate: Bool)
  case failed(LogFailure)
}

/// A call that records its outcomes in order. Only the thread that has its batch may use it.
package final class NotingCall: AppendCaller, @unchecked Sendable {
  package let subject: String
  package var cut: LogFailure?
  package let hasUnanswered: Bool
  package private(set) var outcomes: [AppendOutcome] = []
  /// Answers that wait for the call's turn. If nil, answers run at once.
  package var turns: [() -> Void]?
  package var mayRunNow = false

  /// - Parameter isWaiting: whether answers to earlier requests of the call are always pending.
  package init(as subject: String = "tester", isWaiting: Bool = false) {
    self.subject = subject
    hasUnanswered = isWaiting
  }

  package func runFairly(_ body: @escaping () -> Void) {
    if turns == nil { body() } else { turns?.append(body) }
  }

  package func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
    for request in requests {
      outcomes.append(
        .appended(
          offset: request.firstOffset, count: request.count, term: term,
          isDuplicate: request.isDuplicate))
    }
  }

  package func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
    outcomes.append(.failed(failure))
  }
}

extension AppendBatch {
  /// A batch with one request.
  package convenience init(
    _ records: [Record], condition: Condition = Condition(), for caller: any AppendCaller
  ) {
    self.init()
    add(records, condition: condition, for: caller)
  }
}
