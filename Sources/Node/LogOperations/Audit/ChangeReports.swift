import LogAPI

/// Tells operators who has made an administrative change. The server that the client has called does that, because only it
/// knows the client's address. Any thread.
package struct ChangeReports: Sendable {
  package struct Entry: Sendable {
    package let change: AdministrativeChange
    package let subject: String
    package let peer: String
    /// False if the request has failed, but may have taken effect.
    package let isCertain: Bool
  }

  /// Besides OUTCOME_UNKNOWN, the reasons of failures that can follow a change.
  private static let doubtful: [ErrorReason?] = [
    .changeOutcomeUnknown, .deadlineExceeded, .bucketFailed,
  ]
  /// Those that always follow one.
  private static let partial: [ErrorReason?] = [.erasureIncomplete, .unconfirmed]

  let report: @Sendable (Entry) -> Void

  /// Reports the changes of a request that has ended, unless it has certainly been refused.
  package func note(
    _ changes: [AdministrativeChange], by subject: String, at peer: String, failure: OperationError?
  ) {
    guard !changes.isEmpty else { return }
    let isCertain: Bool = failure.map { Self.partial.contains(ErrorReason($0.reason)) } ?? true
    if let failure, !isCertain, failure.isNotWritten,
      !Self.doubtful.contains(ErrorReason(failure.reason))
    {
      return
    }
    for change in changes {
      report(Entry(change: change, subject: subject, peer: peer, isCertain: isCertain))
    }
  }

  /// Runs an operation, and reports its changes.
  /// - Parameters:
  ///   - isDone: for results that can be refusals.
  ///   - operation: gets a requester for which nothing is reported again.
  package func run<Response>(
    _ changes: [AdministrativeChange], by caller: Requester,
    isDone: (Response) -> Bool = { _ in true },
    _ operation: (Requester) async throws(OperationError) -> Response
  ) async throws(OperationError) -> Response {
    guard !changes.isEmpty, let peer = caller.peer else { return try await operation(caller) }
    var inner: Requester = caller
    inner.peer = nil
    let response: Response
    do { response = try await operation(inner) } catch {
      note(changes, by: caller.subject, at: peer, failure: error)
      throw error
    }
    if isDone(response) { note(changes, by: caller.subject, at: peer, failure: nil) }
    return response
  }
}
