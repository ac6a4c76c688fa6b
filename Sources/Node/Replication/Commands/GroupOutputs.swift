package import CommitLog

/// The records that a group's commit appends. The batch only holds them: the commit is answered as a command.
package struct GroupOutputs: Sendable {
  private final class Holder: AppendCaller {
    var subject: String { "" }
    var cut: LogFailure?
    var hasUnanswered: Bool { false }

    func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {}
    func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {}
  }

  /// Must not change once the commit is submitted.
  package let batch = AppendBatch()

  /// By the place of the request.
  package var verdicts: [Int: OutputVerdict] = [:]
  private let areDeadLetters: Bool

  package init(areDeadLetters: Bool = false) { self.areDeadLetters = areDeadLetters }

  /// The caller to name when a request is added to `batch`.
  package static func caller() -> any AppendCaller { Holder() }

  /// - Parameter log: nil for the default log.
  package func add(_ records: [Record], log: String?) {
    batch.add(records, log: log, for: Holder())
  }

  package var requests: [AppendBatch.AtomicRequest] {
    var all: [AppendBatch.AtomicRequest] = batch.atomicRequests
    for place in all.indices where areDeadLetters { all[place].hasDeadLetters = true }
    for (place, verdict) in verdicts { all[place].outputVerdict = verdict }
    return all
  }
}
