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
    if let status = ErrorReason(reason)?.row.http { return status }
    return switch report.kind {
    case .invalidArgument: reason == .messageTooLarge ? 413 : 400
    case .unauthenticated: 401
    case .permissionDenied: 403
    // The HTTP service in the book "Distributed Services with Go" also responds to an unknown offset with 404.
    case .notFound, .outOfRange: 404
    case .alreadyExists, .failedPrecondition: 409
    case .resourceExhausted: 429
    case .unimplemented: 501
    case .unavailable: 503
    case .deadlineExceeded: 504
    default: 500
    }
  }

  /// The code that the Durable Streams protocol asks for.
  var httpStatusOfStream: Int { ErrorReason(reason)?.row.streamHTTP ?? httpStatus }

  init(_ failure: HTTPExchange.DecodingFailure) {
    self =
      switch failure {
      case .malformed(let reason): .badRequest("the body cannot be decompressed: \(reason)")
      case .unsupported(let codings):
        OperationError(
          reason: .unsupportedEncoding,
          "Content-Encoding \"\(codings)\" is not supported: use gzip or deflate")
      case .tooLarge(let limit):
        OperationError(
          reason: .messageTooLarge, as: .invalidArgument,
          "the decompressed body exceeds \(limit) bytes")
      case .noMemory:
        OperationError(
          reason: .rateLimited, as: .unavailable,
          "the server has no memory left for this request: try again later", retryAfter: .seconds(1)
        )
      }
  }

  static func notImplemented(_ sentence: String) -> OperationError {
    OperationError(reason: .notImplemented, sentence)
  }

  static func noPage(_ path: String, _ known: String) -> OperationError {
    OperationError(reason: .noPage, "there is no page \(path); there are \(known)")
  }

  static let noBody = OperationError.badRequest("requests to this page have no body")

  static func badRequest(_ description: String) -> OperationError {
    OperationError(reason: .invalidArgument, description)
  }

  static func badBody(_ expected: String, _ why: String) -> OperationError {
    .badRequest("the body must be \(expected), but \(why)")
  }

  static let noAnswer = OperationError(
    reason: .noLeader, "no leader could be asked whether the record exists",
    retryAfter: .seconds(1))

  static func outcomeUnknown(after time: TimeAmount) -> OperationError {
    OperationError(
      reason: .outcomeUnknown, as: .deadlineExceeded,
      "the record was not confirmed within \(time.nanoseconds / 1_000_000_000) s: it may still be written"
    )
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
