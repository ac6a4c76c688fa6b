internal import CommitLog
internal import Foundation

/// The answer to one request, from a store or from a service that hands out keys.
struct S3Response {
  private static let maxMessageLength: Int = 200

  var status: Int = 0
  var body: [UInt8] = []
  /// The header Content-Range.
  var range: String?
  /// The header ETag.
  var tag: String?
  /// Whether the headers name a version of the object, or a delete marker.
  var hasVersion: Bool = false
  /// The bucket's region.
  var region: String?
  /// The sender's time, in seconds since 1970.
  var date: Int?
  /// Whether the body is an error although the status is 200. S3 may send the status before it has done the work.
  var hasLateError: Bool = false

  var xml: XMLText { XMLText(bytes: body[...]) }

  /// S3's name of the error; empty if there is none.
  var code: String { isError ? xml["Code"] ?? "" : "" }
  var message: String? { isError ? xml["Message"] : nil }

  /// Whether the same request may succeed soon. 409 is a conflict with a concurrent request for the same name.
  var isTransient: Bool {
    let code: String = code
    let codes: [String] = [
      "RequestTimeout", "IncompleteBody", "XAmzContentSHA256Mismatch", "BadDigest",
      "ClientDisconnect", "IDPCommunicationError", "RequestTimeoutException", "SlowDown",
      "PriorRequestNotComplete", "RequestLimitExceeded", "TooManyRequestsException",
    ]
    return hasLateError || status >= 500 && status != 501 || [408, 409, 429].contains(status)
      || codes.contains(code) || code.contains("Throttl")
  }

  /// Whether a newer key may succeed.
  var refusesOldKey: Bool {
    [
      "ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired",
      "InvalidAccessKeyId",
    ]
    .contains(code)
  }

  var failureKind: ObjectStoreError.Kind {
    if isTransient { return .unavailable }
    switch code {
    case "NoSuchKey": return .missing
    case "InvalidObjectState": return .archived
    default: return .denied
    }
  }

  private var isError: Bool { status >= 300 || hasLateError }

  /// Status, code and message. The rest of the body is left out, because S3 repeats the session token there.
  func summary(hiding secrets: [String]) -> String {
    let name: String = code.isEmpty ? "" : " " + Self.shown(code, hiding: secrets)
    return "\(status)\(name)" + (message.map { " (\(Self.shown($0, hiding: secrets)))" } ?? "")
  }

  /// Makes a text from the network fit for a message.
  static func shown(_ text: String, hiding secrets: [String]) -> String {
    let hidden: String = secrets.reduce(text) { $0.replacingOccurrences(of: $1, with: "***") }
    return String(hidden.filter { $0 >= " " }.prefix(maxMessageLength))
  }
}
