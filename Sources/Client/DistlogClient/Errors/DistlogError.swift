internal import GRPCWire
internal import LogAPI
internal import Protobuf

/// The error type of this library. For a failed write, `isOutcomeUnknown` says whether the records may be in the log.
public struct DistlogError: Error, Sendable, Equatable {
  /// The kind of failure.
  public enum Origin: Sendable, Equatable {
    /// No server could be reached. Check names, addresses, ports and firewalls.
    case unreachable
    /// The TLS handshake failed. Check certificates, names and TLS versions.
    case secureConnection
    /// A setting or a certificate file of this client is invalid.
    case configuration
    /// The peer violated the protocol or is not a distlog server.
    case protocolViolation
    /// The server rejected the request or could not complete it; see `code` and `reason`.
    case server
    /// The client ended the request: a timeout passed, a response was too large, the task was cancelled, or the client
    /// was closed.
    case client
  }

  /// The kind of failure.
  public var origin: Origin
  /// The gRPC status code by name, such as "OUT_OF_RANGE".
  public var code: String
  /// A more specific reason code for programs, such as "OFFSET_OUT_OF_RANGE"; equal to `code` if there is none.
  public var reason: String
  /// A description for people. The text may change between versions.
  public var message: String
  /// Details of the reason, such as `["offset": "7", "end": "5"]`.
  public var metadata: [String: String]
  /// A suggestion how to fix the problem, if there is one.
  public var hint: String?
  /// The delay before a retry that the server requested.
  public var retryAfter: Duration?
  /// Whether the records of a failed write may be in the log. If false, none of them is.
  public var isOutcomeUnknown: Bool
  /// For a refused password: whether the client has stopped waiting for a new one.
  var isFinal: Bool = false

  /// Creates an error, for tests of code that handles errors.
  public init(
    _ origin: Origin, code: String, reason: String? = nil, _ message: String,
    metadata: [String: String] = [:], hint: String? = nil, retryAfter: Duration? = nil,
    isOutcomeUnknown: Bool = false
  ) {
    self.origin = origin
    self.code = code
    self.reason = reason ?? code
    self.message = message
    self.metadata = metadata
    self.hint = hint
    self.retryAfter = retryAfter
    self.isOutcomeUnknown = isOutcomeUnknown
  }
}

extension DistlogError: CustomStringConvertible {
  public var description: String { "\(reason): \(message)" }
}

extension DistlogError {
  /// Creates an error with a declared reason. `code` replaces the reason's usual status.
  init(
    _ origin: Origin, reason: ErrorReason, as code: StatusCode? = nil, _ message: String,
    metadata: [String: String] = [:], hint: String? = nil
  ) {
    self.init(
      origin, code: (code ?? reason.status).name, reason: reason.name, message, metadata: metadata,
      hint: hint)
  }

  init(_ status: Status, _ origin: Origin = .server) {
    let info = status.errorInfo()
    let reason = info.map(\.reason) ?? ""
    self.init(
      // The deadline is always that of this client, even if the server was the first to notice that it had passed.
      status.code == .deadlineExceeded ? .client : origin, code: status.code.name,
      reason: reason.isEmpty ? nil : reason,
      status.message.isEmpty ? "the server answered \(status.code.name)" : status.message,
      metadata: Dictionary(
        (info?.metadata.pairs ?? []).map { ($0.key, $0.value) }, uniquingKeysWith: { $1 }),
      retryAfter: status.retryDelay(), isOutcomeUnknown: reason == .outcomeUnknown)
    hint = Self.hint(for: self)
  }

  /// The object of the bucket that a server cannot read at the moment.
  var unreadableObject: String? {
    reason == .notReady ? metadata[ErrorReport.bucketObjectKey] : nil
  }

  private static let hintInDoubt = "the records may be in the log: check before you send them again"

  /// Sets whether the sent records may be in the log, and updates the hint to match.
  mutating func setOutcome(isUnknown: Bool) {
    guard isUnknown != isOutcomeUnknown else { return }
    isOutcomeUnknown = isUnknown
    hint = Self.hint(for: self)
  }

  private static func hint(for error: DistlogError) -> String? {
    if error.isOutcomeUnknown { return hintInDoubt }
    let reason = ErrorReason(error.reason)
    return switch reason {
    case .aclDenied where error.metadata["subject"] == nil && error.metadata["action"] == "produce":
      "the client's name has changed since the producer began: create a new producer"
    case .aclDenied:
      error.ruleAdvice
        ?? "the server's access policy has no rule that allows this client to do that"
    case .messageTooLarge where error.origin == .server:
      "send fewer or smaller records in a request"
    case .notReady where error.unreadableObject != nil:
      "try again when the servers can read the bucket; `distlog-client bucket verify` checks it"
    case .offsetTruncated where error.metadata["cause"] == "erased":
      "for a cursor, run `distlog-client cursor set NAME --log \(error.metadata["log"] ?? "LOG") --to earliest`; "
        + "a reader that keeps no values can use --on-lost skip"
    // The message says which list to look at.
    case .logNotFound where error.metadata["queue"] != nil: nil
    default: reason?.row.hint ?? hintsByCode[error.code]
    }
  }

  private static let hintsByCode: [String: String] = [
    "UNIMPLEMENTED": "the server does not support this call; it may run an older version",
    "UNAUTHENTICATED": "use a certificate, an access token or a password that the server accepts",
  ]

  static func malformedResponse(_ message: String, _ error: ProtobufError) -> DistlogError {
    DistlogError(
      .protocolViolation, reason: .malformedAnswer,
      "the server's answer is not a valid \(message) (\(error))")
  }

  static let cancelled = DistlogError(.client, reason: .cancelled, "cancelled")

  /// The error for a wait that was cancelled. `inDoubt` says whether sent records may still be written.
  static func cancelled(inDoubt: Bool) -> DistlogError {
    var error = cancelled
    error.setOutcome(isUnknown: inDoubt)
    return error
  }

  static let closed = DistlogError(
    .client, reason: .closed, "the client or producer was closed")

  static func timedOut(_ what: String, after timeout: Duration) -> DistlogError {
    DistlogError(
      .client, reason: .deadlineExceeded, "\(what) within \(timeout)",
      hint: "the server may be overloaded or its disk slow; a longer timeout may help")
  }
}
