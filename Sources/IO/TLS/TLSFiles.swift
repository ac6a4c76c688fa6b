internal import COpenSSL
internal import Glibc

/// Loads certificate, key and CA files. Each file is checked by itself, so that an error names the file and the remedy.
enum TLSFiles {
  /// The group of settings that names a certificate and its key.
  enum SettingGroup: String {
    case tls, external

    var source: String {
      self == .tls
        ? "run `make certs` to create development certificates, or copy this server's folder from `distlogd init`"
        : "get it from your CA"
    }

    func option(_ name: String) -> String { "--\(rawValue)-\(name) (\(rawValue).\(name))" }
  }

  static func loadAuthority(_ path: String?, into context: OpaquePointer) throws(TLSError) {
    guard let path else {
      guard SSL_CTX_set_default_verify_paths(context) == 1 else {
        throw .setup(OpenSSLError.takeText())
      }
      return
    }
    try requireReadable(path, what: "CA file", option: "--tls-ca (tls.ca)")
    guard SSL_CTX_load_verify_file(context, path) == 1 else {
      ERR_clear_error()
      throw .file(
        path: "CA file \(path)", problem: "holds no certificate in PEM form",
        remedy: "give the certificate of the CA (ca.pem)")
    }
  }

  static func revocationLists(_ path: String) throws(TLSError) -> [RevocationList] {
    try requireReadable(
      path, what: "CRL file", option: "--tls-crl (tls.crl)",
      source: "copy the list from `distlog-client cert revoke` there")
    guard let file = BIO_new_file(path, "r") else {
      throw .file(
        path: "CRL file \(path)", problem: "cannot be opened (\(OpenSSLError.takeText()))",
        remedy: "name another file with --tls-crl (tls.crl)")
    }
    defer { BIO_free_all(file) }
    var lists: [RevocationList] = []
    ERR_clear_error()
    while let list = PEM_read_bio_X509_CRL(file, nil, nil, nil) {
      lists.append(RevocationList(owning: list))
    }
    let count = lists.count
    let code = ERR_peek_error()
    ERR_clear_error()
    // NO_START_LINE means that no more lists follow. After any other error, the file is damaged or has other content.
    let isAtEnd =
      cossl_error_library(code) == ERR_LIB_PEM && cossl_error_reason(code) == PEM_R_NO_START_LINE
    guard count > 0, isAtEnd else {
      throw .file(
        path: "CRL file \(path)",
        problem: count == 0
          ? "holds no revocation list in PEM form"
          : "is damaged after list \(count) (\(OpenSSLError.text(of: code)))",
        remedy: "put the revocation lists of all CAs in tls.ca into this file")
    }
    return lists
  }

  /// Loads a certificate and its key. Returns the identity in the certificate; nil if both are nil.
  static func loadCertificate(
    _ certificate: String?, key: String?, into context: OpaquePointer, _ group: SettingGroup = .tls
  ) throws(TLSError) -> PeerIdentity? {
    guard let certificate else {
      guard let key else { return nil }
      throw .file(
        path: "key file \(key)", problem: "is given without a certificate",
        remedy: "give its certificate with --tls-cert (tls.cert)")
    }
    guard let key else {
      throw .file(
        path: "certificate file \(certificate)", problem: "is given without a key",
        remedy: "give its key with --tls-key (tls.key)")
    }
    try requireReadable(
      certificate, what: "certificate file", option: group.option("cert"), source: group.source)
    try requireReadable(key, what: "key file", option: group.option("key"), source: group.source)
    guard SSL_CTX_use_certificate_chain_file(context, certificate) == 1 else {
      throw .file(
        path: "certificate file \(certificate)",
        problem: "cannot be used (\(OpenSSLError.takeText()))",
        remedy: "give a certificate in PEM form, with a key of at least 2048 bits RSA or P-256")
    }
    try requirePrivate(key)
    try loadKey(key, of: certificate, into: context)
    return SSL_CTX_get0_certificate(context).map { PeerIdentity(x509: $0) }
  }

  private static func loadKey(
    _ key: String, of certificate: String, into context: OpaquePointer
  ) throws(TLSError) {
    // Without this callback OpenSSL would ask for a password on the terminal.
    SSL_CTX_set_default_passwd_cb(context) { _, _, _, _ in -1 }
    if SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) == 1,
      SSL_CTX_check_private_key(context) == 1
    {
      return
    }
    let code = ERR_peek_error()
    let mismatch =
      cossl_error_library(code) == ERR_LIB_X509
      && cossl_error_reason(code) == X509_R_KEY_VALUES_MISMATCH
    let text = OpenSSLError.takeText()
    if mismatch || text.contains("mismatch") {
      throw .file(
        path: "key file \(key)", problem: "does not belong to the certificate in \(certificate)",
        remedy: "give the key that the certificate was made with")
    }
    throw .file(
      path: "key file \(key)", problem: "holds no usable private key (\(text))",
      remedy: "give an unencrypted private key in PEM form")
  }

  private static func requireReadable(
    _ path: String, what: String, option: String,
    source: String = SettingGroup.tls.source
  ) throws(TLSError) {
    var status = stat()
    guard stat(path, &status) == 0 else {
      let missing = errno == ENOENT || errno == ENOTDIR
      throw .file(
        path: "\(what) \(path)",
        problem: missing
          ? "does not exist" : "cannot be opened (\(String(cString: strerror(errno))))",
        remedy: "\(source), or name another file with \(option)")
    }
    guard status.st_mode & S_IFMT != S_IFDIR else {
      throw .file(
        path: "\(what) \(path)", problem: "is a folder", remedy: "name a PEM file with \(option)")
    }
    guard access(path, R_OK) == 0 else {
      throw .file(
        path: "\(what) \(path)", problem: "may not be read by this user",
        remedy: "change its owner, or name another file with \(option)")
    }
  }

  /// Requires that a key file is closed to other users. Its group may read it, as is common for mounted secrets.
  private static func requirePrivate(_ path: String) throws(TLSError) {
    var status = stat()
    guard stat(path, &status) == 0, status.st_mode & 0o027 != 0 else { return }
    throw .file(
      path: "key file \(path)",
      problem: "is accessible to other users (mode 0\(String(status.st_mode & 0o777, radix: 8)))",
      remedy: "run `chmod 600 \(path)`")
  }
}
