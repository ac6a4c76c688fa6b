import LogAPI
package import Replication
import Synchronization

/// Tells operators of limits that hold a client back without ending a call. Any thread.
package final class LimitReports: Sendable {
  package typealias Report = @Sendable (_ limit: String, _ subject: String) -> Void

  /// Within this time, a limit is reported once for each subject.
  private static let interval: Duration = .seconds(60)
  /// Of one limit in that time.
  private static let maxSubjects: Int = 100

  private struct Recent {
    let since: ContinuousClock.Instant = .now
    /// By limit.
    var subjects: [String: Set<String>] = [:]
  }

  private let recent: Mutex<Recent> = Mutex(Recent())
  private let report: Report

  package init(_ report: @escaping Report) { self.report = report }

  /// Ignores other errors than those of limits.
  package func note(_ error: OperationError, of caller: Requester) {
    let found: ErrorReport = error.report
    if found.kind == .resourceExhausted { note(found.message, reachedBy: caller.subject) }
  }

  /// The same for an append. It is cheap for other failures, which may come in floods.
  package func note(_ failure: LogFailure, of subject: String) {
    switch failure {
    case .overloaded, .producerTooFast, .outOfFiles, .log(.tooMany), .log(.subjectLimit),
      .log(.queue(_, .full)), .log(.queue(_, .clusterFull)):
      note(OperationError(failure).message, reachedBy: subject)
    default: break
    }
  }

  package func note(_ limit: String, reachedBy subject: String) {
    let isNew: Bool = recent.withLock { recent in
      if recent.since + Self.interval < .now { recent = Recent() }
      return recent.subjects[limit]?.count ?? 0 < Self.maxSubjects
        && recent.subjects[limit, default: []].insert(subject).inserted
    }
    if isNew { report(limit, subject) }
  }
}
