internal import Foundation

/// A store's answer to one request.
struct S3Response {
  private static let maxMessageLength: Int = 200

  var status: Int = 0
  var body: [UInt8] = []
  /// The header Content-Range.
  var range: String?
  /// The bucket's region.
  var region: String?
  /// The store's time, in seconds since 1970.
  var date: Int?

  var xml: XMLText { XMLText(bytes: body[...]) }

  /// S3's name of the error; empty if there is none.
  var code: String { status < 300 ? "" : xml["Code"] ?? "" }

  /// Whether the same request may succeed soon. 409 is a conflict with a concurrent request for the same name.
  var isTransient: Bool {
    let codes: [String] = ["RequestTimeout", "IncompleteBody", "XAmzContentSHA256Mismatch"]
    return status >= 500 && status != 501 || [408, 409, 429].contains(status)
      || codes.contains(code)
  }

  /// The error and its remedy. The rest of the body is left out, because S3 repeats the session token there.
  /// - Parameter right: the action of a policy that the request needs.
  func explanation(right: String, region own: String, hiding secrets: [String]) -> String {
    func shown(_ text: String) -> String {
      let hidden: String = secrets.reduce(text) { $0.replacingOccurrences(of: $1, with: "***") }
      return String(hidden.filter { $0 >= " " }.prefix(Self.maxMessageLength))
    }
    let message: String = status < 300 ? "" : xml["Message"].map { " (\(shown($0)))" } ?? ""
    let advice: String = remedy(right: right, region: own).map { "; \(shown($0))" } ?? ""
    return "the store answers \(status)\(code.isEmpty ? "" : " ")\(shown(code))\(message)\(advice)"
  }

  private func remedy(right: String, region own: String) -> String? {
    let isRedirect: Bool = (300..<400).contains(status)
    if isRedirect || status == 400, let other: String = region ?? xml["Region"], !other.isEmpty,
      other != own
    {
      return
        "the bucket is in \(other), not \(own): set bucket.region, and that region's endpoint in bucket.url"
    }
    if isRedirect {
      return "redirects are not followed: set the bucket's own endpoint in bucket.url"
    }
    switch code {
    case "InvalidAccessKeyId":
      return "the store does not know the aws_access_key_id in bucket.credentials"
    case "SignatureDoesNotMatch": return "check the aws_secret_access_key in bucket.credentials"
    case "ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired":
      return "renew the aws_session_token in bucket.credentials"
    case "AuthorizationHeaderMalformed", "IllegalLocationConstraintException", "InvalidRegion":
      return "check bucket.region, which is \(own)"
    case "AccessDenied": return "the key in bucket.credentials needs the right \(right)"
    case "NoSuchBucket": return "create the bucket, or correct bucket.url"
    case "RequestTimeTooSkewed": return "correct the clock of this machine or of the store"
    case "InvalidObjectState":
      return "the object is archived: restore it, and remove the bucket's lifecycle rule"
    case "NotImplemented": return "the store must support If-None-Match and ListObjectsV2"
    case "":
      return isTransient
        ? nil : "check that bucket.url has the scheme and port of the store's S3 API"
    default: return nil
    }
  }
}
