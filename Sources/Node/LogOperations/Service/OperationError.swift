package import CommitLog
package import LogAPI
package import Replication
package import LogState
package import Protobuf

/// Why an operation has failed. Each front end maps this to its protocol in one file.
///
/// Indirect, so that the result of an operation that succeeds fits into a register.
package indirect enum OperationError: Error, Sendable {
  case invalid(_ field: String, _ description: String)
  case undecodable(_ message: String, ProtobufError)
  case recordTooLarge(size: Int, limit: Int)
  case checksumMismatch(given: UInt32, computed: UInt32, field: String)

  /// No log has this name, which may be invalid. `field` is the field of the request that contains it.
  case noSuchLog(String, field: String = "log")
  case logDeleted(String)
  /// The request would end a log that always exists.
  case permanentLog(field: String, cannot: String)
  case offsetOutOfRange(offset: UInt64, available: Range<UInt64>)
  /// The log is named to a reader of several.
  case offsetTruncated(offset: UInt64, start: UInt64, of: String? = nil)
  case positionTruncated
  /// A reader's position is from another log, or from records that were given up.
  case positionMismatch(String)
  case cursor(CursorRefusal, name: String)

  /// The Raft group has refused a write, or does not know its outcome. An idempotent write may be repeated in either case.
  case write(LogFailure, isIdempotent: Bool)
  /// A read from disk has failed.
  case storage(CommitLogError)
  case featureLevel(need: UInt32, have: UInt32, for: String)

  case aclDenied(subject: String, action: String, object: String)
  /// `others` are the addresses of the members that this server knows.
  case notMember(others: [String])
  case noLeaderToAsk
  case notReady
  case stopping
  case deadlineExceeded

  /// A failure that front ends only pass on, such as the leader's response to a forwarded command.
  case reported(ErrorReport)

  package init(_ kind: ErrorReport.Kind, _ message: String) {
    self = .reported(ErrorReport(kind, message))
  }

  package init(
    reason: ErrorReason, as kind: ErrorReport.Kind? = nil, _ message: String,
    metadata: [(String, String)] = [], retryAfter: Duration? = nil
  ) {
    self = .reported(
      ErrorReport(reason: reason, as: kind, message, metadata: metadata, retryAfter: retryAfter))
  }

  package init(_ failure: LogFailure, isIdempotent: Bool = false) {
    self = .write(failure, isIdempotent: isIdempotent)
  }

  package init(_ error: CommitLogError) {
    self =
      switch error {
      case .offsetOutOfRange(let offset, let available):
        .offsetOutOfRange(offset: offset, available: available)
      case .offsetTruncated(let offset, let start): .offsetTruncated(offset: offset, start: start)
      case .closed: .stopping
      default: .storage(error)
      }
  }

  /// For a reader that has yet to pass a `MissedChange`.
  static func missedChange(of log: String, before end: UInt64) -> Self {
    Self(
      reason: .offsetTruncated,
      "an erasure has removed offset \(end - 1) of the log \"\(log)\" before this reader got it, so the reader may keep "
        + "a value that is gone: clear what it has read, and read the log from its start",
      metadata: [("offset", "\(end - 1)"), ("log", log), ("cause", "erased")])
  }

  package static func noSuchCursor(_ name: String) -> Self { .cursor(.notFound, name: name) }

  package var reason: String? { report.reason }
  package var message: String { report.message }

  /// Whether the operation has certainly stored nothing.
  package var isNotWritten: Bool {
    switch self {
    case .write(let failure, _): failure.isNotWritten
    case .reported(let report): report.reason != .outcomeUnknown
    default: true
    }
  }
}

extension Result where Failure == OperationError {
  package static func of(_ operation: () async throws(OperationError) -> Success) async -> Self {
    do { return .success(try await operation()) } catch { return .failure(error) }
  }
}
