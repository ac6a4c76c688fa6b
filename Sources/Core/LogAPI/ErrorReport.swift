package import GRPCWire
import Protobuf

/// The error that a client receives, in any protocol.
package struct ErrorReport: Error, Sendable {
  /// The class of a failure. The values are those of google.rpc.Code.
  package enum Kind: UInt32, Sendable {
    case cancelled = 1
    case unknown, invalidArgument, deadlineExceeded, notFound, alreadyExists, permissionDenied
    case resourceExhausted, failedPrecondition, aborted, outOfRange, unimplemented, `internal`
    case unavailable, dataLoss, unauthenticated
  }

  package var kind: Kind
  package var message: String
  /// The name of an `ErrorReason`, or a reason of a newer server. Without it, the fields below are empty.
  package var reason: String?
  package var metadata: [(String, String)]
  /// The invalid fields of the request.
  package var violations: [(field: String, description: String)]
  /// How long the client should wait before a retry.
  package var retryAfter: Duration?
  /// A message for the end user, in English.
  package var localized: String?

  package init(
    _ kind: Kind, _ message: String, reason: String? = nil, metadata: [(String, String)] = [],
    violations: [(field: String, description: String)] = [], retryAfter: Duration? = nil,
    localized: String? = nil
  ) {
    self.kind = kind
    self.message = message
    self.reason = reason
    self.metadata = metadata
    self.violations = violations
    self.retryAfter = retryAfter
    self.localized = localized
  }

  /// Creates a report with a declared reason. `kind` replaces the reason's usual status.
  package init(
    reason: ErrorReason, as kind: Kind? = nil, _ message: String, metadata: [(String, String)] = [],
    violations: [(field: String, description: String)] = [], retryAfter: Duration? = nil,
    localized: String? = nil
  ) {
    self.init(
      kind ?? Kind(rawValue: reason.status.rawValue) ?? .unknown, message, reason: reason.name,
      metadata: metadata, violations: violations, retryAfter: retryAfter, localized: localized)
  }

  /// Decodes the status with which another server, or access control, has refused a request.
  package init(_ status: Status) {
    let fields = (status.detail() as BadRequest?)?.fieldViolations ?? []
    self.init(
      Kind(rawValue: status.code.rawValue) ?? .unknown, status.message,
      reason: status.errorInfo()?.reason, metadata: status.metadata() ?? [],
      violations: fields.map { ($0.field, $0.description) }, retryAfter: status.retryDelay(),
      localized: (status.detail() as LocalizedMessage?)?.message)
  }

  /// The access rules do not allow what the caller asked for.
  package static func aclDenied(subject: String, action: String, object: String) -> ErrorReport {
    ErrorReport(Status.aclDenied(subject: subject, action: action, object: object))
  }

  /// The key of the metadata that names an unreadable object of the bucket.
  package static let bucketObjectKey: String = "object"
  /// The same for a queue that the leader has not read whole.
  package static let unreadQueueKey: String = "queue"

  /// Whether nothing was changed because the server does not lead, or does not lead any more.
  package var isFromNonLeader: Bool {
    // A leader is NOT_READY, too, if it cannot read an object of the bucket, or a queue.
    Self.reasonsOfNonLeader.contains(ErrorReason(reason))
      && !metadata.contains { $0.0 == Self.bucketObjectKey || $0.0 == Self.unreadQueueKey }
  }

  /// The last ones mean that the leader has moved, and another server has its address.
  private static let reasonsOfNonLeader: [ErrorReason?] = [
    .notLeader, .noLeader, .notReady, .nodeMismatch, .clusterMismatch, .logMismatch,
  ]
}
