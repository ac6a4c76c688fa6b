import GRPCWire
import HTTP1
import NIOCore

// Maps gRPC statuses to HTTP.

extension Status {
  /// The HTTP status code for this gRPC status.
  var httpStatus: Int {
    switch code {
    case .ok: 200
    case .invalidArgument where errorInfo()?.reason == "UNSUPPORTED_ENCODING": 415
    case .invalidArgument: errorInfo()?.reason == "MESSAGE_TOO_LARGE" ? 413 : 400
    case .unauthenticated: 401
    case .permissionDenied: 403
    // The HTTP service in the book "Distributed Services with Go" also responds to an unknown offset with 404.
    case .notFound, .outOfRange: 404
    case .alreadyExists, .failedPrecondition: 409
    case .resourceExhausted: errorInfo()?.reason == "DISK_FULL" ? 507 : 429
    case .unimplemented: errorInfo()?.reason == "WRONG_METHOD" ? 405 : 501
    case .unavailable: 503
    case .deadlineExceeded: 504
    default: 500
    }
  }

  /// The code that the Durable Streams protocol asks for.
  var httpStatusOfStream: Int {
    switch errorInfo()?.reason {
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
        Status(
          .invalidArgument, "Content-Encoding \"\(codings)\" is not supported: use gzip or deflate",
          reason: "UNSUPPORTED_ENCODING")
      case .tooLarge(let limit):
        Status(
          .invalidArgument, "the decompressed body exceeds \(limit) bytes",
          reason: "MESSAGE_TOO_LARGE")
      case .noMemory:
        Status(
          .unavailable, "the server has no memory left for this request: try again later",
          reason: "RATE_LIMITED", retryAfter: .seconds(1))
      }
  }

  static func notImplemented(_ sentence: String) -> Status {
    Status(.unimplemented, sentence, reason: "NOT_IMPLEMENTED")
  }

  static func noPage(_ path: String, _ known: String) -> Status {
    Status(.notFound, "there is no page \(path); there are \(known)", reason: "NO_PAGE")
  }

  static let noBody = Status.badRequest("requests to this page have no body")

  static func badRequest(_ description: String) -> Status {
    Status(.invalidArgument, description, reason: "INVALID_ARGUMENT")
  }

  static func badBody(_ expected: String, _ why: String) -> Status {
    .badRequest("the body must be \(expected), but \(why)")
  }

  static let noAnswer = Status(
    .unavailable, "no leader could be asked whether the record exists", reason: "NO_LEADER",
    retryAfter: .seconds(1))

  static func outcomeUnknown(after time: TimeAmount) -> Status {
    Status(
      .deadlineExceeded,
      "the record was not confirmed within \(time.nanoseconds / 1_000_000_000) s: it may still be written",
      reason: "OUTCOME_UNKNOWN")
  }
}
