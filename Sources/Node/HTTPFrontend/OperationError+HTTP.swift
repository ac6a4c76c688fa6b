import AccessGate
import GRPCWire
import HTTP1
import LogAPI
import LogOperations
import NIOCore

// Maps the errors of operations to HTTP.

extension OperationError {
  /// The HTTP status code for this error.
  var httpStatus: Int {
    switch report.kind {
    case .invalidArgument where reason == "UNSUPPORTED_ENCODING": 415
    case .invalidArgument: reason == "MESSAGE_TOO_LARGE" ? 413 : 400
    case .unauthenticated: 401
    case .permissionDenied: 403
    // The HTTP service in the book "Distributed Services with Go" also responds to an unknown offset with 404.
    case .notFound, .outOfRange: 404
    case .alreadyExists, .failedPrecondition: 409
    case .resourceExhausted: reason == "DISK_FULL" ? 507 : 429
    case .unimplemented: reason == "WRONG_METHOD" ? 405 : 501
    case .unavailable: 503
    case .deadlineExceeded: 504
    default: 500
    }
  }

  /// The code that the Durable Streams protocol asks for.
  var httpStatusOfStream: Int {
    switch reason {
    case "OFFSET_TRUNCATED", "POSITION_MISMATCH": 410
    case "OFFSET_OUT_OF_RANGE": 400
    case "RECORD_TOO_LARGE", "TOO_MANY_RECORDS": 413
    // The request is not wrong, and clients would take 409 for a conflict with another writer.
    case "FEATURE_LEVEL": 501
    default: httpStatus
    }
  }

  init(_ failure: HTTPExchange.DecodingFailure) {
    self =
      switch failure {
      case .malformed(let reason): .badRequest("the body cannot be decompressed: \(reason)")
      case .unsupported(let codings):
        OperationError(
          .invalidArgument, "Content-Encoding \"\(codings)\" is not supported: use gzip or deflate",
          reason: "UNSUPPORTED_ENCODING")
      case .tooLarge(let limit):
        OperationError(
          .invalidArgument, "the decompressed body exceeds \(limit) bytes",
          reason: "MESSAGE_TOO_LARGE")
      case .noMemory:
        OperationError(
          .unavailable, "the server has no memory left for this request: try again later",
          reason: "RATE_LIMITED", retryAfter: .seconds(1))
      }
  }

  static func notImplemented(_ sentence: String) -> OperationError {
    OperationError(.unimplemented, sentence, reason: "NOT_IMPLEMENTED")
  }

  static func noPage(_ path: String, _ known: String) -> OperationError {
    OperationError(.notFound, "there is no page \(path); there are \(known)", reason: "NO_PAGE")
  }

  static let noBody = OperationError.badRequest("requests to this page have no body")

  static func badRequest(_ description: String) -> OperationError {
    OperationError(.invalidArgument, description, reason: "INVALID_ARGUMENT")
  }

  static func badBody(_ expected: String, _ why: String) -> OperationError {
    .badRequest("the body must be \(expected), but \(why)")
  }

  static let noAnswer = OperationError(
    .unavailable, "no leader could be asked whether the record exists", reason: "NO_LEADER",
    retryAfter: .seconds(1))

  static func outcomeUnknown(after time: TimeAmount) -> OperationError {
    OperationError(
      .deadlineExceeded,
      "the record was not confirmed within \(time.nanoseconds / 1_000_000_000) s: it may still be written",
      reason: "OUTCOME_UNKNOWN")
  }
}

extension OperationError {
  /// For a refusal by access control.
  init(_ status: Status) { self = .reported(ErrorReport(status)) }
}

extension AccessGate {
  func denial(of method: LogMethod, to caller: Caller) -> OperationError? {
    refusal(of: method, to: caller).map { OperationError($0) }
  }

  func denial(of actions: [String], on log: String, to caller: Caller) -> OperationError? {
    refusal(of: actions, on: log, to: caller).map { OperationError($0) }
  }

  /// Why a caller's token is no longer valid.
  func denial(to caller: Caller) -> OperationError? { recheck(caller).map { OperationError($0) } }

  func laterDenial(ofReading log: String, to caller: Caller) -> () -> OperationError? {
    let refusal = laterRefusal(ofReading: log, to: caller)
    return { refusal().map { OperationError($0) } }
  }

  func requester(_ caller: Caller, at peer: String) -> Requester {
    Requester(
      caller.subject, at: peer,
      permits: { [self] in recheck(caller) == nil && permits(caller.subject, action: $0, on: $1) },
      rules: SubjectRules(permits: permits(_:action:on:), denials: denials, subjects: subjects))
  }

  /// For requests that change nothing. Does not verify the token again for each item of a list.
  func viewer(_ caller: Caller) -> Requester {
    Requester(caller.subject) { [self] in permits(caller.subject, action: $0, on: $1) }
  }
}
