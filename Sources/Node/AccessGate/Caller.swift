import AccessControl
import ClusterProtocol
import Passwords

/// Who makes a call: a client with a certificate, an access token or a password, or an anonymous one.
package struct Caller: Sendable {
  /// What is checked again when keys or users change.
  enum Credential {
    case none
    case certificate
    case token(String)
    /// `scram` is the hash of a login by SCRAM; nil if the password was sent as it is.
    case password(user: String, storedKey: [UInt8], scram: ScramHash?)
  }

  /// The caller's name in the access rules. Empty if its certificate has no such name: then no rule allows it anything.
  package let subject: String
  /// The issuer of the token or certificate; empty for other clients.
  package let issuer: String
  /// When the token or certificate expires, in seconds since 1970; `.max` for other clients.
  package let notAfter: Int64
  let credential: Credential

  var token: String? { if case .token(let token) = credential { token } else { nil } }

  /// `notAfter` in nanoseconds. Certificates without an end have a date in the year 9999, which does not fit.
  var notAfterNanoseconds: UInt64 {
    let (nanoseconds, overflows) = UInt64(clamping: notAfter)
      .multipliedReportingOverflow(by: 1_000_000_000)
    return overflows ? .max : nanoseconds
  }
}

extension Caller {
  init(user: String, _ verifier: PasswordVerifier, scram: ScramHash? = nil) {
    self.init(
      subject: UserName.prefix + user, issuer: "", notAfter: .max,
      credential: .password(user: user, storedKey: verifier.storedKey, scram: scram))
  }
}
