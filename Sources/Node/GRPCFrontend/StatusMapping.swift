package import GRPCWire
import LogAPI
import Replication
package import LogOperations
import Protobuf
import RPC

// Maps the errors of operations to gRPC statuses.

extension Status {
  package init(_ error: OperationError) {
    let report = error.report
    let code = StatusCode(rawValue: report.kind.rawValue)
    guard let reason = report.reason else {
      self.init(code, report.message)
      return
    }
    self.init(
      code, report.message, reason: reason, metadata: report.metadata,
      violations: report.violations, retryAfter: report.retryAfter, localized: report.localized)
  }

  init(_ failure: LogFailure, isIdempotent: Bool = false) {
    self.init(OperationError(failure, isIdempotent: isIdempotent))
  }

  static let outcomeUnknownAtDeadline = Status(
    reason: .outcomeUnknown, as: .deadlineExceeded,
    "the deadline passed before the write was confirmed: it may still take effect")

  static let outcomeUnknownWhenStopping = Status(
    reason: .outcomeUnknown,
    "the server stopped before the write was confirmed: it may still take effect")

  static let noLeaderForBackup = Status(
    reason: .noLeader,
    "no leader was reached, so the newest records may be missing here: try again, or take what this server has with `backup --local`",
    retryAfter: .milliseconds(200))
}

extension OperationError {
  /// For a refusal by access control, or by the limits of the connection.
  package init(_ status: Status) { self = .reported(ErrorReport(status)) }
}

extension ServerCall {
  func finish(error: OperationError) { finish(Status(error)) }
}

/// Runs an operation, and maps its error.
func result<Value>(of operation: () async throws(OperationError) -> Value) async -> Result<
  Value, Status
> {
  await Result.of(operation).mapError { Status($0) }
}

extension Failure {
  /// Converts a status, to report it in a response without ending the stream.
  init(_ status: Status) {
    self.init()
    code = status.code.rawValue
    message = status.message
    guard let info = status.errorInfo() else { return }
    reason = info.reason
    metadata = info.metadata
  }
}
