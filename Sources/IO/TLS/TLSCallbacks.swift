internal import COpenSSL

/// Records in the session which certificate failed verification, and why, before OpenSSL discards this information.
enum VerifyCallback {
  static let function: @convention(c) (Int32, OpaquePointer?) -> Int32 = { accepted, store in
    guard let store else { return accepted }
    // A list that is dated ahead is the CA's newest word. RFC 5280 section 6.3.3 tests only its end.
    if accepted != 1, X509_STORE_CTX_get_error(store) == X509_V_ERR_CRL_NOT_YET_VALID {
      X509_STORE_CTX_set_error(store, X509_V_OK)
      return 1
    }
    let raw = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx())
    if accepted == 1, RevocationLists.revokeCurrent(of: store) {
      X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REVOKED)
    } else if accepted == 1 || VerifyCallback.concernsListOfAnchor(store) {
      if accepted != 1 { X509_STORE_CTX_set_error(store, X509_V_OK) }
      // The key exchange group is already negotiated, so a client cannot select a slow curve for it.
      if let raw { _ = cossl_set_session_groups(OpaquePointer(raw), TLSContext.certificateCurves) }
      return 1
    }
    guard let raw, let session = TLSSession.of(OpaquePointer(raw)) else { return 0 }
    session.recordVerifyFailure(
      code: X509_STORE_CTX_get_error(store), depth: X509_STORE_CTX_get_error_depth(store),
      certificate: X509_STORE_CTX_get_current_cert(store).map { PeerIdentity(x509: $0) })
    return 0
  }

  /// Whether OpenSSL lacks a revocation list that covers the trusted CA at the end of a chain, which needs none (RFC 5280
  /// section 6.1). A root's list may cover only clients, and cannot be verified in a partial chain.
  private static func concernsListOfAnchor(_ store: OpaquePointer) -> Bool {
    let depth = X509_STORE_CTX_get_error_depth(store)
    let errors = [
      X509_V_ERR_UNABLE_TO_GET_CRL, X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER,
      X509_V_ERR_CRL_SIGNATURE_FAILURE, X509_V_ERR_DIFFERENT_CRL_SCOPE,
    ]
    return errors.contains(X509_STORE_CTX_get_error(store)) && depth > 0
      && depth == OPENSSL_sk_num(X509_STORE_CTX_get0_chain(store)) - 1
  }
}

/// Application protocol negotiation (ALPN, RFC 7301). Connections without a common protocol are rejected.
enum ProtocolChoice {
  private static let extensionNumber: UInt32 = 16

  static func wireFormat(_ protocols: [String]) -> [UInt8] {
    protocols.flatMap { [UInt8(truncatingIfNeeded: $0.utf8.count)] + Array($0.utf8) }
  }

  /// Rejects a client that sends no ALPN extension, since OpenSSL calls `selectFunction` only if there is one.
  static let helloFunction:
    @convention(c) (
      OpaquePointer?, UnsafeMutablePointer<Int32>?, UnsafeMutableRawPointer?
    ) -> Int32 = { ssl, alert, _ in
      var bytes: UnsafePointer<UInt8>?
      var count = 0
      // Let a version below TLS 1.2 pass here: OpenSSL itself rejects it, with the matching alert.
      if SSL_client_hello_get0_legacy_version(ssl) < UInt32(TLS1_2_VERSION) {
        return SSL_CLIENT_HELLO_SUCCESS
      }
      if SSL_client_hello_get0_ext(ssl, extensionNumber, &bytes, &count) == 1 {
        return SSL_CLIENT_HELLO_SUCCESS
      }
      TLSSession.of(ssl)?.recordNoCommonProtocol()
      alert?.pointee = Int32(SSL_AD_NO_APPLICATION_PROTOCOL)
      return SSL_CLIENT_HELLO_ERROR
    }

  /// Selects the first of the server's protocols that the client offers.
  static let selectFunction:
    @convention(c) (
      OpaquePointer?, UnsafeMutablePointer<UnsafePointer<UInt8>?>?, UnsafeMutablePointer<UInt8>?,
      UnsafePointer<UInt8>?, UInt32, UnsafeMutableRawPointer?
    ) -> Int32 = { ssl, choice, choiceCount, offered, offeredCount, _ in
      guard let session = TLSSession.of(ssl), let choice, let choiceCount else {
        return SSL_TLSEXT_ERR_ALERT_FATAL
      }
      let offer = UnsafeBufferPointer(start: offered, count: Int(offeredCount))
      for name in session.context.protocols {
        guard let found = find(name, in: offer) else { continue }
        choice.pointee = found.baseAddress
        choiceCount.pointee = UInt8(found.count)
        return SSL_TLSEXT_ERR_OK
      }
      session.recordNoCommonProtocol()
      return SSL_TLSEXT_ERR_ALERT_FATAL
    }

  private static func find(
    _ name: String, in offer: UnsafeBufferPointer<UInt8>
  ) -> UnsafeBufferPointer<UInt8>? {
    var position = 0
    while position < offer.count {
      let end = position + 1 + Int(offer[position])
      guard end <= offer.count else { return nil }
      let entry = UnsafeBufferPointer(rebasing: offer[(position + 1)..<end])
      if entry.elementsEqual(name.utf8) { return entry }
      position = end
    }
    return nil
  }
}
