internal import COpenSSL
internal import Glibc

/// Summary of the first certificate in a file, for display.
package struct CertificateDetails: Sendable {
  package var identity: PeerIdentity
  /// Type and size of the public key, such as "EC 256 bits".
  package var key: String
  /// Security strength of the key, in bits (NIST SP 800-57).
  package var securityBits: Int
  package var signature: String
  package var isForServers: Bool
  package var isForClients: Bool
  package var isAuthority: Bool
  /// SHA-256 of the certificate, in hexadecimal with colons.
  package var fingerprint: String
  /// Number of certificates in the file after the first one.
  package var chainLength: Int
}

/// A certificate file, which can be checked without a connection.
package final class CertificateFile {
  package let path: String
  let certificates: [OpaquePointer]
  var certificate: OpaquePointer { certificates[0] }

  package init(_ path: String) throws(TLSError) {
    TLSContext.startLibrary()
    self.path = path
    guard let file = BIO_new_file(path, "r") else {
      ERR_clear_error()
      throw .file(
        path: "certificate file \(path)", problem: "cannot be opened",
        remedy: "name an existing PEM file that this user may read")
    }
    defer { BIO_free_all(file) }
    var found: [OpaquePointer] = []
    while let next = PEM_read_bio_X509(file, nil, nil, nil) { found.append(next) }
    ERR_clear_error()
    certificates = found
    guard !found.isEmpty else {
      throw .file(
        path: "certificate file \(path)", problem: "holds no certificate in PEM form",
        remedy: "name the certificate, not its key or request")
    }
  }

  deinit { for certificate in certificates { X509_free(certificate) } }

  package var details: CertificateDetails {
    let key = X509_get0_pubkey(certificate)
    let type = EVP_PKEY_get0_type_name(key).map { String(cString: $0) } ?? "unknown"
    let name = OBJ_nid2ln(X509_get_signature_nid(certificate)).map { String(cString: $0) }
    return CertificateDetails(
      identity: PeerIdentity(x509: certificate), key: "\(type) \(EVP_PKEY_get_bits(key)) bits",
      securityBits: Int(EVP_PKEY_get_security_bits(key)), signature: name ?? "unknown",
      isForServers: X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) == 1,
      isForClients: X509_check_purpose(certificate, X509_PURPOSE_SSL_CLIENT, 0) == 1,
      isAuthority: X509_check_ca(certificate) > 0, fingerprint: fingerprint,
      chainLength: certificates.count - 1)
  }

  /// Those certificates of this file that have signed the first one of `other`. CAs may share a name.
  package func signers(of other: CertificateFile) -> [PeerIdentity] {
    defer { ERR_clear_error() }
    return certificates.filter {
      X509_NAME_cmp(X509_get_issuer_name(other.certificate), X509_get_subject_name($0)) == 0
        && X509_verify(other.certificate, X509_get0_pubkey($0)) == 1
    }.map { PeerIdentity(x509: $0) }
  }

  private var fingerprint: String {
    var bytes = [UInt8](repeating: 0, count: 32)
    var count: UInt32 = 32
    guard X509_digest(certificate, EVP_sha256(), &bytes, &count) == 1 else { return "" }
    return bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16, uppercase: true) }
      .joined(separator: ":")
  }

  /// Why the certificate fails verification against the CAs in the file `ca`; nil if it passes.
  package func refusal(by ca: String, asServer: Bool) throws(TLSError) -> String? {
    guard let roots = X509_STORE_new() else { throw .setup(OpenSSLError.takeText()) }
    defer { X509_STORE_free(roots) }
    guard X509_STORE_load_file(roots, ca) == 1 else {
      ERR_clear_error()
      throw .file(
        path: "CA file \(ca)", problem: "cannot be read, or holds no certificate in PEM form",
        remedy: "give the certificate of the CA")
    }
    X509_STORE_set_flags(roots, UInt(X509_V_FLAG_PARTIAL_CHAIN))
    guard let chain = OPENSSL_sk_new_null() else { throw .setup(OpenSSLError.takeText()) }
    defer { OPENSSL_sk_free(chain) }
    for next in certificates.dropFirst() { OPENSSL_sk_push(chain, UnsafeRawPointer(next)) }
    return try VerifyText.refusal(
      of: certificate, chain: chain, by: roots, asServer: asServer)?.reason
  }

  /// Whether the private key in the file `key` belongs to the certificate; nil if no key can be read.
  package func fits(key path: String) -> Bool? {
    guard let file = BIO_new_file(path, "r") else {
      ERR_clear_error()
      return nil
    }
    defer {
      BIO_free_all(file)
      ERR_clear_error()
    }
    // Fail for an encrypted key instead of asking for a password.
    guard let key = PEM_read_bio_PrivateKey(file, nil, { _, _, _, _ in -1 }, nil) else {
      return nil
    }
    defer { EVP_PKEY_free(key) }
    return X509_check_private_key(certificate, key) == 1
  }

  /// Whether the certificate is valid for `host`, a host name or IP address. Only subject alternative names count, not
  /// the CN (RFC 9525).
  package func isFor(host: String) -> Bool {
    if X509_check_ip_asc(certificate, host, 0) == 1 { return true }
    ERR_clear_error()
    let flags = UInt32(X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT)
    return X509_check_host(certificate, host, host.utf8.count, flags, nil) == 1
  }
}

extension Int64 {
  /// The time that is this many seconds after 1970, for display, such as `2026-11-23 01:45:00 UTC`.
  package var asTime: String {
    var seconds = time_t(self)
    var parts = tm()
    gmtime_r(&seconds, &parts)
    return String(unsafeUninitializedCapacity: 64) { text in
      text.withMemoryRebound(to: CChar.self) {
        strftime($0.baseAddress, $0.count, "%Y-%m-%d %H:%M:%S UTC", &parts)
      }
    }
  }
}
