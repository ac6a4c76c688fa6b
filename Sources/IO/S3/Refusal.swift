internal import Foundation

/// A store's error, in words for the operator.
struct Refusal: CustomStringConvertible {
  let response: S3Response
  /// The action of a policy that the request needs.
  let right: String
  let region: String
  /// Completes "the key ...", as in "in bucket.credentials".
  let keyOrigin: String
  let secrets: [String]

  var description: String {
    "the store answers \(response.summary(hiding: secrets))" + (remedy.map { "; " + $0 } ?? "")
  }

  private var remedy: String? {
    let isRedirect: Bool = (300..<400).contains(response.status)
    if isRedirect || response.status == 400,
      let other: String = response.region ?? response.xml["Region"], !other.isEmpty, other != region
    {
      return
        "the bucket is in \(S3Response.shown(other, hiding: secrets)), not \(region): set bucket.region, and that region's endpoint in bucket.url"
    }
    if isRedirect {
      return "redirects are not followed: set the bucket's own endpoint in bucket.url"
    }
    return remedyByMessage ?? remedyByCode
  }

  /// These causes hide behind general codes, such as AccessDenied and InvalidRequest.
  private var remedyByMessage: String? {
    let text: String = "\(response.code) \(response.message ?? "")".lowercased()
    func mentions(_ words: String...) -> Bool { words.contains { text.contains($0) } }
    if mentions("kms:", "kms.", "kms key"), !response.isTransient {
      return
        "the bucket's KMS key must be enabled, and the key \(keyOrigin) needs the rights kms:GenerateDataKey and kms:Decrypt for it"
    }
    if mentions("quotaexceeded", "quota exceeded", "storagefull") {
      return "raise the bucket's quota, or free space in the store"
    }
    guard mentions("object lock", "objectlock", "retentionpolicy", "worm protected") else {
      return nil
    }
    return right == "s3:PutObject" && mentions("md5")
      ? "Object Lock needs the header Content-MD5: OpenSSL must offer MD5, and no proxy may remove the header"
      : "a lock on the bucket forbids it: remove the lock, or use one that keeps deleted versions instead"
  }

  private var remedyByCode: String? {
    switch response.code {
    case "InvalidAccessKeyId": "the store does not know the aws_access_key_id \(keyOrigin)"
    case "SignatureDoesNotMatch": "check the aws_secret_access_key \(keyOrigin)"
    case "ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired":
      "renew the aws_session_token \(keyOrigin)"
    case "AuthorizationHeaderMalformed", "IllegalLocationConstraintException", "InvalidRegion":
      "check bucket.region, which is \(region)"
    case "AccessDenied": "the key \(keyOrigin) needs the right \(right)"
    case "NoSuchBucket": "create the bucket, or correct bucket.url"
    case "RequestTimeTooSkewed": "correct the clock of this machine or of the store"
    case "InvalidObjectState":
      "the object is archived: restore it, and remove the bucket's lifecycle rule"
    case "NotImplemented": "the store must support If-None-Match, Content-MD5 and ListObjectsV2"
    case "" where !response.isTransient:
      "check that bucket.url has the scheme and port of the store's S3 API"
    default: nil
    }
  }
}
