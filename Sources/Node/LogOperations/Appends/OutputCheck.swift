import CommitLog
import Diagnostics
import LogState
import ReplicaAccess
package import Replication

/// The leader's searches for the ids of one request's outputs, until the coordinator accepts one: see `OutputVerdict`.
package struct OutputCheck: Sendable {
  private typealias Step = Result<(OutputSearch, VerdictSearch.Progress), CommitLogError>

  /// If the search for the ids has no current result after this time, the worker is told to repeat its request.
  private static let maxWait: Duration = .seconds(10)
  private static let transactionPause: Duration = .milliseconds(20)

  private let core: LogServiceCore
  private let subject: String
  private let deadline: ContinuousClock.Instant = .now + maxWait

  package init(on core: LogServiceCore, for subject: String) {
    self.core = core
    self.subject = subject
  }

  /// Gives the outputs their verdicts, or returns their conflicts.
  /// - Parameter numbers: the places of the requests that are to be stored; nil for all.
  package func search(_ outputs: inout GroupOutputs?, numbers: [Int]? = nil)
    async throws(OperationError) -> [OutputSearch.Conflict]
  {
    outputs?.verdicts = [:]
    while let requests = outputs?.requests {
      let state: CommittedLogs = core.runner.logs
      guard
        let first = OutputSearch(
          requests, numbers: numbers ?? Array(requests.indices), in: state.named,
          history: state.histories.current, entry: state.index)
      else { break }
      guard let search = try await finish(first) else { continue }
      if case let conflicts = search.conflicts, !conflicts.isEmpty { return conflicts }
      outputs?.verdicts = search.verdicts
      break
    }
    return []
  }

  /// Call after the coordinator has asked for another search. Returns when that can succeed.
  package func prepareRepeat() async throws(OperationError) {
    try requireTime("the log keeps getting records with the ids of the outputs")
    try await core.runner.catchUp()
  }

  /// Nil if the search has to begin again with a later state.
  private func finish(_ first: OutputSearch) async throws(OperationError) -> OutputSearch? {
    var search: OutputSearch = first
    while true {
      try requireTime("the index has not reached the end of the log")
      let step: Step = await core.scans.run(for: subject) { [search, core] attempt in
        Step { () throws(CommitLogError) in
          var next: OutputSearch = search
          let progress = try next.step(
            core.indexes, attempt.readers.logReader, reach: attempt.reach)
          return (next, progress)
        }
      }
      switch step {
      case .success((let next, .finished)): return next
      case .success((let next, .unfinished)): search = next
      case .success((_, .open)), .failure(.offsetTruncated):
        try? await Task.sleep(for: Self.transactionPause)
        try requireTime("one of the ids has a record in an open transaction")
        return nil
      case .failure(let error): throw OperationError(.unsearched(core.failure(of: error).message))
      }
    }
  }

  private func requireTime(_ cause: String) throws(OperationError) {
    guard .now < deadline, !Task.isCancelled else { throw OperationError(.unsearched(cause)) }
  }
}

extension OperationError {
  /// - Parameter others: further conflicts. The metadata names some, so that a worker need not find them one by one.
  package init(_ conflict: OutputSearch.Conflict, others: ArraySlice<OutputSearch.Conflict> = []) {
    let places: String = others.prefix(200).map { "\($0.request).\($0.place)" }.joined(
      separator: ",")
    let more: [(String, String)] = others.isEmpty ? [] : [("others", places)]
    let other: String = conflict.offset.map { "the record at offset \($0)" } ?? "an earlier output"
    self.init(
      reason: .conflict,
      "the id of an output for the log \"\(conflict.log)\" belongs to \(other), which has another key, value or tag",
      metadata: [
        ("log", conflict.log), ("term", "id"), ("append", "\(conflict.request)"),
        ("record", "\(conflict.place)"),
      ]
        + (conflict.offset.map { [("offset", "\($0)")] } ?? []) + more)
  }
}
