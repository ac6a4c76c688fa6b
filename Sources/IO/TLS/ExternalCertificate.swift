internal import COpenSSL

/// A server's second certificate, for clients that ask for one of its names (SNI, RFC 6066 section 3). It changes only what
/// the server presents, never whom it trusts.
package final class ExternalCertificate: @unchecked Sendable {  // immutable
  package let identity: PeerIdentity?
  package let hosts: ExternalHosts
  /// Owns the certificate, its chain and its key.
  private let holder: OpaquePointer

  package init(certificate: String, key: String, hosts: ExternalHosts) throws(TLSError) {
    TLSContext.startLibrary()
    ERR_clear_error()
    guard let holder = SSL_CTX_new(TLS_server_method()) else {
      throw .setup(OpenSSLError.takeText())
    }
    do {
      try TLSContext.setRules(holder, .tls12)
      identity = try TLSFiles.loadCertificate(certificate, key: key, into: holder, .external)
    } catch {
      SSL_CTX_free(holder)
      throw error
    }
    self.holder = holder
    self.hosts = hosts
  }

  deinit { SSL_CTX_free(holder) }

  package func isFor(host: String) -> Bool { Self.certificate(of: holder, isFor: host) }

  /// Whether a client that asks `server` for `host` gets this certificate. The server's own one wins, so that other servers
  /// always get that.
  package func isPresented(by server: TLSContext, for host: String) -> Bool {
    isFor(host: host) && !Self.certificate(of: server.pointer, isFor: host)
  }

  /// OpenSSL calls this before it chooses a certificate. 0 ends the handshake.
  static let selectFunction: @convention(c) (OpaquePointer?, UnsafeMutableRawPointer?) -> Int32 = {
    ssl, _ in
    guard let session = TLSSession.of(ssl), let external = session.context.external,
      let name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name),
      external.isPresented(by: session.context, for: String(cString: name))
    else { return 1 }
    session.isExternal = true
    return external.present(on: ssl)
  }

  private func present(on ssl: OpaquePointer?) -> Int32 {
    var chain: OpaquePointer?
    SSL_CTX_ctrl(holder, SSL_CTRL_GET_CHAIN_CERTS, 0, &chain)
    // A session has a certificate for each type of key, and might still choose the server's own.
    SSL_certs_clear(ssl)
    return SSL_use_cert_and_key(
      ssl, SSL_CTX_get0_certificate(holder), SSL_CTX_get0_privatekey(holder), chain, 1)
  }

  private static func certificate(of context: OpaquePointer, isFor host: String) -> Bool {
    let flags = UInt32(X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT)
    return X509_check_host(SSL_CTX_get0_certificate(context), host, host.utf8.count, flags, nil)
      == 1
  }
}
