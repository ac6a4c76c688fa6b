import GRPCFrontend
import GRPCWire
import HTTP1
import JSON
import LogAPI
import LogOperations
import Protobuf

/// An error in the form of the Connect protocol, with the details that gRPC has.
struct ConnectError {
  let httpStatus: Int
  private let status: Status

  init(_ error: OperationError) {
    var status = Status(error)
    switch ErrorReason(error.reason) {
    case .noPage: httpStatus = 404
    case .wrongMethod: httpStatus = 405
    case .unsupportedEncoding: (httpStatus, status.code) = (415, .unimplemented)
    case .messageTooLarge: (httpStatus, status.code) = (429, .resourceExhausted)
    default: httpStatus = Self.httpStatus(of: status.code)
    }
    self.status = status
  }

  /// A client would take a 413 without this body for the code `unknown`.
  static func response(toLargeBody reason: String) -> HTTPResponse {
    let error: ConnectError = .init(
      OperationError(reason: .messageTooLarge, reason))
    return HTTPResponse(413, type: "application/json", Array((error.text + "\n").utf8))
  }

  var text: String {
    var object = JSONObject()
    object.set("code", status.code == .cancelled ? "canceled" : status.code.name.lowercased())
    object.set("message", status.message)
    object.set(
      "details", ((try? StatusDetails(serialized: status.details))?.details ?? []).map(detail))
    return object.text
  }

  private func detail(_ message: AnyMessage) -> JSONObject {
    var object = JSONObject()
    object.set("type", String(message.typeURL.drop { $0 != "/" }.dropFirst()))
    object.set("value", Base64.encode(message.value))
    guard message.isA(ErrorInfo.self), let info = status.errorInfo() else { return object }
    var (readable, metadata) = (JSONObject(), JSONObject())
    for (key, value) in info.metadata.pairs { metadata.set(key, value) }
    readable.set("reason", info.reason)
    readable.set("domain", info.domain)
    readable.set("metadata", metadata)
    object.set("debug", readable)
    return object
  }

  /// The protocol's table "Error Codes".
  private static func httpStatus(of code: StatusCode) -> Int {
    switch code {
    case .invalidArgument, .failedPrecondition, .outOfRange: 400
    case .unauthenticated: 401
    case .permissionDenied: 403
    case .notFound: 404
    case .alreadyExists, .aborted: 409
    case .resourceExhausted: 429
    case .cancelled: 499
    case .unimplemented: 501
    case .unavailable: 503
    case .deadlineExceeded: 504
    default: 500
    }
  }
}
