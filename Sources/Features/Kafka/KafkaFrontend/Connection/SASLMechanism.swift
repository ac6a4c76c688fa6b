import AccessGate
import Passwords

/// A way to send an access token, or to prove a password.
enum SASLMechanism: String, CaseIterable {
  case oauthBearer = "OAUTHBEARER"
  case plain = "PLAIN"
  case scram256 = "SCRAM-SHA-256"
  case scram512 = "SCRAM-SHA-512"

  /// What a client's first message has.
  enum Claim {
    /// The value of an `authorization` header. Only the token names the subject.
    case token(authorization: String)
    case password(PasswordLogin)
    case scram(ScramExchange.Opening, ScramHash)
  }

  func claim(in message: [UInt8]) throws(SASLFailure) -> Claim {
    guard message.count <= PortLimits.unauthenticatedRequestBytes else {
      throw SASLFailure(invalid: "it has more than \(PortLimits.unauthenticatedRequestBytes) bytes")
    }
    switch self {
    case .plain:
      // RFC 4616 section 2: authorization id, user name and password.
      let parts = message.split(separator: 0, maxSplits: 3, omittingEmptySubsequences: false)
      guard parts.count == 3, !parts[2].isEmpty else {
        throw SASLFailure(invalid: "it is malformed, or has no access token or password")
      }
      if PasswordLogin.isToken(parts[2]) {
        return .token(authorization: "Bearer " + String(decoding: parts[2], as: UTF8.self))
      }
      guard parts[0].isEmpty || parts[0] == parts[1] else {
        throw SASLFailure(invalid: "its authorization id differs from the user name")
      }
      return .password(
        PasswordLogin(name: String(decoding: parts[1], as: UTF8.self), password: Array(parts[2])))
    case .oauthBearer:
      // RFC 7628 section 3.1: a GS2 header without channel binding, then pairs.
      let key = "auth=".utf8
      let pairs = message.split(separator: 1).dropFirst().filter { $0.starts(with: key) }
      let values: [String] = pairs.map { String(decoding: $0.dropFirst(key.count), as: UTF8.self) }
      // The gate would answer the scheme Basic from its cache, without the delay for a wrong password.
      guard message.starts(with: "n,".utf8) || message.starts(with: "y,".utf8), values.count == 1,
        PasswordLogin(authorization: values) == nil
      else { throw SASLFailure(invalid: "it is malformed, or has no access token") }
      return .token(authorization: values[0])
    case .scram256, .scram512:
      do {
        return .scram(try ScramExchange.Opening(message), self == .scram256 ? .sha256 : .sha512)
      } catch {
        throw SASLFailure(invalid: error.reason)
      }
    }
  }
}
