/// A way to send an access token. User names and authorization ids are ignored: only the token names the subject.
enum SASLMechanism: String, CaseIterable {
  case oauthBearer = "OAUTHBEARER"
  case plain = "PLAIN"

  /// The token in a client's message, as the value of an `authorization` header; nil if the message is malformed.
  func authorization(in message: [UInt8]) -> String? {
    guard message.count <= PortLimits.unauthenticatedRequestBytes else { return nil }
    switch self {
    case .plain:
      // RFC 4616 section 2: authorization id, user name and password.
      let parts = message.split(separator: 0, maxSplits: 3, omittingEmptySubsequences: false)
      guard parts.count == 3, !parts[2].isEmpty else { return nil }
      return "Bearer " + String(decoding: parts[2], as: UTF8.self)
    case .oauthBearer:
      // RFC 7628 section 3.1: a GS2 header without channel binding, then pairs.
      guard message.starts(with: "n,".utf8) || message.starts(with: "y,".utf8) else { return nil }
      let key = "auth=".utf8
      let pairs = message.split(separator: 1).dropFirst().filter { $0.starts(with: key) }
      guard pairs.count == 1 else { return nil }
      return String(decoding: pairs[0].dropFirst(key.count), as: UTF8.self)
    }
  }
}
