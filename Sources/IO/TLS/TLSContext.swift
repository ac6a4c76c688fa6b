internal import COpenSSL
internal import COpenSSLStart

/// TLS configuration shared by many sessions: certificate chain, key, trusted CAs and protocol rules. Immutable, so any
/// thread can create sessions from it. Certificate rotation creates a new context.
package final class TLSContext: @unchecked Sendable {  // SSL_CTX has a thread-safe reference count
  package enum MinimumVersion: String, Sendable, CaseIterable {
    case tls12 = "1.2"
    case tls13 = "1.3"
  }

  /// Whether a server accepts clients without a certificate. If a client presents one, it must be valid.
  package enum ClientAuthentication: String, Sendable, CaseIterable {
    case require
    case optional
  }

  let pointer: OpaquePointer
  /// Application protocols offered or accepted, in order of preference.
  package let protocols: [String]
  /// Whether a peer need not name an application protocol (ALPN). HTTP/1.1 and Kafka's protocol are older than ALPN.
  var allowsNoProtocol: Bool { protocols.contains("http/1.1") || protocols.contains("kafka") }
  /// Identity in this side's certificate; nil for a client without a certificate.
  package let certificate: PeerIdentity?
  package private(set) var external: ExternalCertificate?

  /// The curves that a peer's certificate may have. TLS 1.2 takes them from the groups of the key exchange.
  static let certificateCurves = "X25519:P-256:P-384:P-521"

  /// Goes before a list of curves. OpenSSL has this post-quantum key exchange from 3.5 on, but only in its default list. `?` lets
  /// a provider lack it, `/` prefers it to what follows, and a client sends a key share for each group with `*`.
  private static let postQuantum: String =
    OpenSSL_version_num() >= 0x3050_0000 ? "?*X25519MLKEM768/*" : ""

  /// Version of the linked library, such as "OpenSSL 3.0.17 1 Jul 2025".
  package static var libraryVersion: String { String(cString: OpenSSL_version(OPENSSL_VERSION)) }

  /// Keeps OpenSSL from freeing its locks and tables in `exit`, which would crash an event loop that is still in a handshake.
  /// This has happened when the program was loaded; the call makes a linker keep that code.
  package static func startLibrary() { distlog_start_openssl() }

  /// Whether the certificate may be used by a server, by its extended key usage (RFC 5280 section 4.2.1.12).
  package var isForServers: Bool {
    guard let certificate = SSL_CTX_get0_certificate(pointer) else { return false }
    return X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1
  }

  /// Creates the context of a server. Files are in PEM form; the certificate file may hold a chain.
  ///
  /// `crl` has the revocation lists (RFC 5280 section 5) of every CA in `ca`. A client is rejected if its
  /// CA's list is missing or expired, because its certificate might have been revoked.
  ///
  /// With `allowsPartialChain`, an intermediate CA in `ca` is trusted without its root.
  package static func server(
    certificate: String, key: String, ca: String, crl: RevocationLists? = nil,
    allowsPartialChain: Bool = false,
    minimumVersion: MinimumVersion = .tls12, clientAuth: ClientAuthentication = .require,
    protocols: [String] = ["h2"], external: ExternalCertificate? = nil
  ) throws(TLSError) -> TLSContext {
    let context = try TLSContext(
      TLS_server_method(), ca: ca, crl: crl, allowsPartialChain: allowsPartialChain,
      certificate: certificate, key: key,
      minimumVersion: minimumVersion, protocols: protocols)
    let mode = clientAuth == .require ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0
    SSL_CTX_set_verify(context.pointer, SSL_VERIFY_PEER | mode, VerifyCallback.function)
    // HTTP/1.1 clients need not use ALPN.
    if !context.allowsNoProtocol {
      SSL_CTX_set_client_hello_cb(context.pointer, ProtocolChoice.helloFunction, nil)
    }
    SSL_CTX_set_alpn_select_cb(context.pointer, ProtocolChoice.selectFunction, nil)
    // Send the names of the accepted CAs: they help a client that has several certificates to choose one.
    SSL_CTX_set_client_CA_list(context.pointer, SSL_load_client_CA_file(ca))
    context.external = external
    if external != nil {
      SSL_CTX_set_cert_cb(context.pointer, ExternalCertificate.selectFunction, nil)
    }
    return context
  }

  /// Creates the context of a client, which trusts the CAs in `ca`, or those of the system if that is nil. The certificate is optional.
  package static func client(
    ca: String?, certificate: String? = nil, key: String? = nil, crl: RevocationLists? = nil,
    allowsPartialChain: Bool = true,
    minimumVersion: MinimumVersion = .tls12, protocols: [String] = ["h2"]
  ) throws(TLSError) -> TLSContext {
    let context = try TLSContext(
      TLS_client_method(), ca: ca, crl: crl, allowsPartialChain: allowsPartialChain,
      certificate: certificate, key: key,
      minimumVersion: minimumVersion, protocols: protocols)
    SSL_CTX_set_verify(context.pointer, SSL_VERIFY_PEER, VerifyCallback.function)
    guard cossl_set_groups(context.pointer, postQuantum + certificateCurves) == 1 else {
      throw .setup(OpenSSLError.takeText())
    }
    let offer = ProtocolChoice.wireFormat(protocols)
    guard SSL_CTX_set_alpn_protos(context.pointer, offer, UInt32(offer.count)) == 0 else {
      throw .setup("OpenSSL rejected the ALPN protocol list")
    }
    return context
  }

  private init(
    _ method: OpaquePointer?, ca: String?, crl: RevocationLists?, allowsPartialChain: Bool,
    certificate: String?, key: String?,
    minimumVersion: MinimumVersion, protocols: [String]
  ) throws(TLSError) {
    Self.startLibrary()
    ERR_clear_error()
    guard let method, let pointer = SSL_CTX_new(method) else {
      throw .setup(OpenSSLError.takeText())
    }
    self.pointer = pointer
    self.protocols = protocols
    do {
      try Self.setRules(pointer, minimumVersion)
      try TLSFiles.loadAuthority(ca, into: pointer)
      if allowsPartialChain {
        X509_STORE_set_flags(SSL_CTX_get_cert_store(pointer), UInt(X509_V_FLAG_PARTIAL_CHAIN))
      }
      self.certificate = try TLSFiles.loadCertificate(certificate, key: key, into: pointer)
      crl?.load(into: pointer)
    } catch {
      SSL_CTX_free(pointer)
      throw error
    }
  }

  deinit { SSL_CTX_free(pointer) }

  static func setRules(
    _ pointer: OpaquePointer, _ minimumVersion: MinimumVersion
  ) throws(TLSError) {
    let version = minimumVersion == .tls13 ? TLS1_3_VERSION : TLS1_2_VERSION
    // Level 2 rejects RSA keys below 2048 bits and SHA-1 signatures. AES-128 is preferred: it is a third faster than
    // AES-256, and safe.
    SSL_CTX_set_security_level(pointer, 2)
    cossl_set_modes(pointer)
    cossl_set_options(pointer)
    guard cossl_set_min_version(pointer, version) == 1,
      cossl_set_groups(pointer, Self.postQuantum + "X25519:P-256") == 1,
      SSL_CTX_set_cipher_list(pointer, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1,
      SSL_CTX_set_ciphersuites(
        pointer,
        "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") == 1
    else { throw .setup(OpenSSLError.takeText()) }
  }
}
