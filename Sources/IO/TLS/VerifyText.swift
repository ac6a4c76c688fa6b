internal import COpenSSL

/// Explains OpenSSL's verify codes. Each text continues the sentence "certificate of host:port ...".
enum VerifyText {
  /// Verifies a certificate outside a handshake. Returns OpenSSL's code and the reason if it fails; nil if it passes.
  static func refusal(
    of certificate: OpaquePointer, chain: OpaquePointer?, by roots: OpaquePointer?, asServer: Bool
  ) throws(TLSError) -> (code: Int32, reason: String)? {
    guard let store = X509_STORE_CTX_new() else { throw .setup(OpenSSLError.takeText()) }
    defer {
      X509_STORE_CTX_free(store)
      ERR_clear_error()
    }
    guard X509_STORE_CTX_init(store, roots, certificate, chain) == 1 else {
      throw .setup(OpenSSLError.takeText())
    }
    X509_STORE_CTX_set_default(store, asServer ? "ssl_server" : "ssl_client")
    X509_STORE_CTX_set_verify_cb(store, VerifyCallback.function)
    guard X509_verify_cert(store) != 1 else { return nil }
    let code = X509_STORE_CTX_get_error(store)
    let bad = X509_STORE_CTX_get_current_cert(store).map { PeerIdentity(x509: $0) }
    return (code, reason(code: code, bad, asServer: asServer))
  }

  /// `certificate`: the one that failed, which may be a CA's. `asServer`: whether a server presented the chain.
  static func reason(code: Int32, _ certificate: PeerIdentity?, asServer: Bool) -> String {
    let issuer = certificate?.issuer ?? "unknown"
    return switch code {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      "has expired on \((certificate?.notAfter ?? 0).asTime); it must be renewed"
    case X509_V_ERR_CERT_NOT_YET_VALID:
      "is not valid before \((certificate?.notBefore ?? 0).asTime); are the clocks right?"
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      "is self-signed (\(issuer)), not signed by the CA in use; replace it with one that this CA has signed"
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
      "is signed by an unknown CA (\(issuer)); the CA file has only an intermediate CA: "
        + "add its root, or set tls.partialChain to on"
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN, X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
      X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      "is signed by an unknown CA (\(issuer)); "
        + "to trust that CA, add its certificate to the file named by --tls-ca (tls.ca)"
        + ", but never a public CA on a server, which would admit all its clients"
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      "has an invalid signature; another CA with the same name signed it (\(issuer))"
    case X509_V_ERR_INVALID_PURPOSE:
      "is not meant for \(asServer ? "a server" : "a client") (extended key usage)"
    case X509_V_ERR_INVALID_CA: "is signed by a certificate that is not a CA (\(issuer))"
    case X509_V_ERR_HOSTNAME_MISMATCH, X509_V_ERR_IP_ADDRESS_MISMATCH:
      "is not valid for that name; connect by a name in the certificate, or give one with --server-name"
    case X509_V_ERR_CERT_REVOKED: "was revoked"
    case X509_V_ERR_UNABLE_TO_GET_CRL:
      "cannot be checked: there is no revocation list of its CA (\(issuer)) in the file named by tls.crl"
    case X509_V_ERR_CRL_HAS_EXPIRED:
      "cannot be checked: the revocation list of its CA (\(issuer)) has expired; "
        + "get a new list from the CA and put it in the file named by tls.crl"
    case X509_V_ERR_CRL_SIGNATURE_FAILURE:
      "cannot be checked: the revocation list of its CA (\(issuer)) has an invalid signature"
    case X509_V_ERR_EE_KEY_TOO_SMALL, X509_V_ERR_CA_KEY_TOO_SMALL: "has a key that is too weak"
    case X509_V_ERR_CA_MD_TOO_WEAK: "is signed with a hash that is too weak"
    default: "was refused (\(String(cString: X509_verify_cert_error_string(Int(code)))))"
    }
  }
}
