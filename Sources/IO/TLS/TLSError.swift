internal import COpenSSL

/// Why TLS could not be set up, or why a connection failed. Each description is a sentence for users.
package enum TLSError: Error, Equatable, Sendable, CustomStringConvertible {
  /// A certificate, key or CA file cannot be used. The description reads "`path` `problem`; `remedy`".
  case file(path: String, problem: String, remedy: String)
  /// OpenSSL failed, or rejected a value such as an invalid host name.
  case setup(String)
  /// The certificate of `peer` failed verification. `code` is OpenSSL's verify code (X509_V_ERR_...).
  case certificateRefused(peer: String, code: Int32, reason: String)
  /// `peer` refused the connection with this TLS alert (RFC 8446 section 6).
  case alertReceived(peer: String, alert: UInt8, name: String)
  case notTLS(peer: String)
  /// `peer` offers none of this side's application protocols (ALPN, RFC 7301).
  case noCommonProtocol(peer: String, expected: String)
  /// `peer` offers only TLS versions below this side's minimum.
  case versionTooOld(peer: String)
  /// `peer` presented no certificate, although one is required.
  case noCertificate(peer: String)
  /// `peer` violated the TLS protocol. The text names the violation, mostly in OpenSSL's words.
  case protocolViolation(peer: String, String)
  /// `peer` sends too many messages without data, such as KeyUpdate, or does not read the responses to them.
  case flooded(peer: String)
  /// The session is closed or has already failed.
  case closed(peer: String)

  /// Whether a server's certificate is not valid for the name or address at which it was reached.
  package var isWrongHost: Bool {
    guard case .certificateRefused(_, let code, _) = self else { return false }
    return code == X509_V_ERR_HOSTNAME_MISMATCH || code == X509_V_ERR_IP_ADDRESS_MISMATCH
  }

  /// Whether no CA of a certificate's chain is trusted.
  package var isUnknownAuthority: Bool {
    guard case .certificateRefused(_, let code, _) = self else { return false }
    return [
      X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN, X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
      X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE,
    ].contains(code)
  }

  package var description: String {
    switch self {
    case .file(let path, let problem, let remedy): "\(path) \(problem); \(remedy)"
    case .setup(let what): "TLS could not be set up: \(what)"
    case .certificateRefused(let peer, _, let reason): "certificate of \(peer) \(reason)"
    case .alertReceived(let peer, let alert, let name):
      "\(peer) refused the TLS connection: \(AlertText.sentence(alert, name: name))"
    case .notTLS(let peer): "\(peer) does not speak TLS; is it the right port?"
    case .noCommonProtocol(let peer, let expected):
      "\(peer) does not offer \(expected) by ALPN; is it a gRPC (HTTP/2) peer?"
    case .versionTooOld(let peer):
      "\(peer) offers only TLS versions below this side's minimum (1.2, or tls.minVersion)"
    case .noCertificate(let peer):
      "\(peer) presented no certificate; a client needs one signed by this server's CA"
    case .protocolViolation(let peer, let what): "\(peer) violated the TLS protocol (\(what))"
    case .flooded: "the peer sent too many TLS messages without data"
    case .closed(let peer): "the TLS connection with \(peer) is closed"
    }
  }
}

/// Explains the TLS alerts that operators meet most often.
enum AlertText {
  static func sentence(_ alert: UInt8, name: String) -> String {
    switch alert {
    case 40: "no common cipher or signature algorithm (handshake failure)"
    case 42: "it does not accept this side's certificate (bad certificate)"
    case 43: "this side's certificate is not meant for this use (unsupported certificate)"
    case 44: "this side's certificate was revoked"
    case 45: "this side's certificate has expired or is not yet valid"
    case 46: "it does not accept this side's certificate (certificate unknown)"
    case 48: "this side's certificate is not signed by a CA that it trusts (unknown CA)"
    case 70: "no common TLS version"
    case 116: "it requires a client certificate"
    case 120: "no common application protocol (ALPN)"
    default: name.isEmpty ? "alert \(alert)" : name
    }
  }
}
