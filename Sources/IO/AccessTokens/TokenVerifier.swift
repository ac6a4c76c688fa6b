internal import JSON
internal import Protobuf

/// Whom a valid access token identifies, and until when.
package struct TokenIdentity: Sendable, Equatable {
  /// The name that access rules refer to (`sub`).
  package let subject: String
  package let issuer: String
  /// When the token expires (`exp`), in seconds since 1970.
  package let notAfter: Int64

  package init(subject: String, issuer: String, notAfter: Int64) {
    self.subject = subject
    self.issuer = issuer
    self.notAfter = notAfter
  }
}

/// Verifies access tokens: JSON Web Tokens (RFC 7519) of one issuer for one audience, signed with a key of a JWK set.
package struct TokenVerifier: Sendable {
  private let keys: KeySet
  private let issuer: String
  private let audience: String

  /// Tolerated difference between the clocks of the issuer and of this server.
  private static let leewaySeconds: Int64 = 30
  private static let maxSubjectBytes = 256

  /// - Parameters:
  ///   - keySet: the contents of a file with a JWK set (RFC 7517).
  ///   - file: the name of that file, for errors.
  package init(
    keySet: [UInt8], file: String, issuer: String, audience: String
  ) throws(TokenError) {
    keys = try KeySet(keySet, file: file)
    self.issuer = issuer
    self.audience = audience
  }

  /// What an operator should know about the key set.

  /// Returns whom `token` identifies. Throws unless it is valid at the time `now`, in seconds since 1970.
  package func verify(_ token: String, at now: Int64) throws(TokenError) -> TokenIdentity {
    guard let claims = JSONFields(parsing: try keys.payload(of: token)) else {
      throw TokenError("the access token's payload is not a JSON object, or repeats a member")
    }
    guard let issuer = claims.string("iss"), issuer.isExactly(self.issuer) else {
      throw TokenError("the access token is not from issuer \(self.issuer) (iss)")
    }
    guard isAddressee(claims["aud"]) else {
      throw TokenError("the access token is not for audience \(audience) (aud)")
    }
    guard let expiry = claims.seconds("exp", rounded: .down) else {
      throw TokenError("the access token has no expiry time in seconds (exp)")
    }
    guard expiry > now - Self.leewaySeconds else {
      throw TokenError("the access token has expired", isExpiry: true)
    }
    if claims["nbf"] != nil {
      guard let start = claims.seconds("nbf", rounded: .up), start <= now + Self.leewaySeconds
      else {
        throw TokenError("the access token is not valid yet (nbf)")
      }
    }
    guard let subject = claims.string("sub"), Self.isName(subject) else {
      throw TokenError(
        "the access token needs a subject (sub) of 1 to \(Self.maxSubjectBytes) bytes, "
          + "without control characters")
    }
    return TokenIdentity(subject: subject, issuer: issuer, notAfter: expiry)
  }

  private func isAddressee(_ claim: JSONValue?) -> Bool {
    switch claim {
    case .string(let name): name.isExactly(audience)
    case .array(let names):
      names.contains { name in
        guard case .string(let name) = name else { return false }
        return name.isExactly(audience)
      }
    default: false
    }
  }

  /// Whether a subject can be named in access rules and log lines.
  static func isName(_ text: String) -> Bool {
    (1...maxSubjectBytes).contains(text.utf8.count)
      && !text.unicodeScalars.contains { $0.properties.generalCategory == .control }
  }
}
