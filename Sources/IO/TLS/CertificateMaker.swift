internal import COpenSSL

/// Creates a certificate authority (CA) and certificates signed by it.
package struct CertificateMaker {
  /// A certificate and its private key, both in PEM form.
  package struct Pair {
    package var certificate: String
    package var key: String

    package init(certificate: String, key: String) {
      self.certificate = certificate
      self.key = key
    }
  }

  /// The purpose of a certificate.
  package enum Use {
    /// A CA, which signs other certificates.
    case authority
    /// A server, which also connects to other servers as a client.
    case node
    /// A client: a user or a program.
    case client
  }

  /// Certificate and key of the CA that signs the certificates created by `make`, in PEM form.
  package let authority: Pair
  /// Whether the CA is one of `production()`. Its servers' certificates are valid only for the hosts that are named.
  package let isForProduction: Bool
  private static let productionOrganisation: String = "distlog cluster"
  private static let authorityDays = 3650

  /// Creates a new CA for development. Throws `TLSError.setup` if OpenSSL fails.
  package init() throws(TLSError) {
    self.init(authority: try Self.make("distlog development CA", .authority, forProduction: false))
  }

  /// Uses an existing CA. `make` parses the PEM text and throws if it is invalid.
  package init(authority: Pair) {
    self.authority = authority
    let identity = (try? Signer(authority)).map { signer in
      withExtendedLifetime(signer) { PeerIdentity(x509: signer.certificate) }
    }
    isForProduction = identity.map(Self.isForProduction) ?? false
  }

  package static func isForProduction(_ authority: PeerIdentity) -> Bool {
    authority.subject.hasSuffix(",O=\(productionOrganisation)")
  }

  /// Creates a new CA for one cluster. Its name is unique, because CAs and revocation lists are looked up by name.
  package static func production() throws(TLSError) -> CertificateMaker {
    let name = "distlog CA \(String(UInt64.random(in: 0 ... .max), radix: 16))"
    return CertificateMaker(authority: try make(name, .authority, forProduction: true))
  }

  /// Creates a certificate with the common name (CN) `name`, at most 64 characters (RFC 5280, ub-common-name).
  /// - Parameter hosts: names and IP addresses of the server. For development, `localhost`, 127.0.0.1 and ::1 are added.
  package func make(
    _ name: String, _ use: Use, hosts: [String] = [], days: Int = 825
  ) throws(TLSError) -> Pair {
    let local = isForProduction ? [] : ["localhost", "127.0.0.1", "::1"]
    return try Self.make(
      name, use, forProduction: isForProduction, hosts: local + hosts, days: days,
      signedBy: authority)
  }

  private static func make(
    _ name: String, _ use: Use, forProduction: Bool, hosts: [String] = [],
    days: Int = authorityDays, signedBy authority: Pair? = nil
  ) throws(TLSError) -> Pair {
    guard let certificate = X509_new(), let key = cossl_new_p256_key() else {
      throw .setup(OpenSSLError.takeText())
    }
    defer {
      X509_free(certificate)
      EVP_PKEY_free(key)
    }
    let signer = try authority.map(Signer.init)
    let subject = X509_get_subject_name(certificate)
    let issuer = signer.map { X509_get_subject_name($0.certificate) } ?? subject
    let organisation = forProduction ? productionOrganisation : "distlog development"
    guard X509_set_version(certificate, 2) == 1, setSerial(certificate),  // 2 means version 3
      // Valid since an hour ago, for peers whose clock is slow.
      X509_time_adj_ex(X509_getm_notBefore(certificate), 0, -3600, nil) != nil,
      X509_time_adj_ex(X509_getm_notAfter(certificate), Int32(days), 0, nil) != nil,
      X509_set_pubkey(certificate, key) == 1, add("O", organisation, to: subject),
      add("CN", name, to: subject), X509_set_issuer_name(certificate, issuer) == 1,
      extensions(of: use, hosts).allSatisfy({
        extend(certificate, $0.0, $0.1, issuer: signer?.certificate ?? certificate)
      }),
      X509_sign(certificate, signer?.key ?? key, EVP_sha256()) > 0
    else { throw .setup(OpenSSLError.takeText()) }
    return try Pair(
      certificate: text { PEM_write_bio_X509($0, certificate) },
      key: text { PEM_write_bio_PrivateKey($0, key, nil, nil, 0, nil, nil) })
  }

  /// X.509 extensions of a certificate (RFC 5280 section 4.2.1), as pairs of OpenSSL's id and configuration text.
  private static func extensions(of use: Use, _ hosts: [String]) -> [(Int32, String)] {
    switch use {
    case .authority:
      [
        (NID_basic_constraints, "critical,CA:true,pathlen:0"),
        (NID_key_usage, "critical,keyCertSign,cRLSign"), (NID_subject_key_identifier, "hash"),
      ]
    case .node:
      leaf("serverAuth,clientAuth") + [
        (NID_subject_alt_name, hosts.map(alternativeName).joined(separator: ","))
      ]
    case .client: leaf("clientAuth")
    }
  }

  private static func alternativeName(_ host: String) -> String {
    let address = a2i_IPADDRESS(host)
    defer { ASN1_OCTET_STRING_free(address) }
    return (address == nil ? "DNS:" : "IP:") + host
  }

  private static func leaf(_ purposes: String) -> [(Int32, String)] {
    [
      (NID_basic_constraints, "critical,CA:false"), (NID_key_usage, "critical,digitalSignature"),
      (NID_ext_key_usage, purposes), (NID_subject_key_identifier, "hash"),
      (NID_authority_key_identifier, "keyid"),
    ]
  }

  private static func extend(
    _ certificate: OpaquePointer, _ identifier: Int32, _ value: String, issuer: OpaquePointer
  ) -> Bool {
    var context = X509V3_CTX()
    X509V3_set_ctx(&context, issuer, certificate, nil, nil, 0)
    guard let made = X509V3_EXT_nconf_nid(nil, &context, identifier, value) else { return false }
    defer { X509_EXTENSION_free(made) }
    return X509_add_ext(certificate, made, -1) == 1
  }

  private static func add(_ field: String, _ value: String, to name: OpaquePointer?) -> Bool {
    X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, value, -1, -1, 0) == 1
  }

  /// Sets a random serial number: positive and 16 bytes long (RFC 5280 section 4.1.2.2).
  private static func setSerial(_ certificate: OpaquePointer) -> Bool {
    var bytes = (0..<16).map { _ in UInt8.random(in: 0...255) }
    bytes[0] = bytes[0] & 0x3f | 0x40
    let number = BN_bin2bn(bytes, Int32(bytes.count), nil)
    defer { BN_free(number) }
    return BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != nil
  }

  static func text(_ write: (OpaquePointer) -> Int32) throws(TLSError) -> String {
    guard let memory = BIO_new(BIO_s_mem()) else { throw .setup(OpenSSLError.takeText()) }
    defer { BIO_free_all(memory) }
    guard write(memory) == 1 else { throw .setup(OpenSSLError.takeText()) }
    var bytes = [UInt8](repeating: 0, count: BIO_ctrl_pending(memory))
    guard BIO_read(memory, &bytes, Int32(bytes.count)) == bytes.count else {
      throw .setup(OpenSSLError.takeText())
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}

/// The parsed certificate and key of a CA.
final class Signer {
  let certificate: OpaquePointer
  let key: OpaquePointer

  init(_ pair: CertificateMaker.Pair) throws(TLSError) {
    let certificate = Self.read(pair.certificate) { PEM_read_bio_X509($0, nil, nil, nil) }
    let key = Self.read(pair.key) {
      // Fail for an encrypted key instead of asking for a password.
      PEM_read_bio_PrivateKey($0, nil, { _, _, _, _ in -1 }, nil)
    }
    guard let certificate, let key, X509_check_private_key(certificate, key) == 1 else {
      X509_free(certificate)
      EVP_PKEY_free(key)
      throw .setup(OpenSSLError.takeText())
    }
    self.certificate = certificate
    self.key = key
  }

  deinit {
    X509_free(certificate)
    EVP_PKEY_free(key)
  }

  private static func read(
    _ text: String, _ parse: (OpaquePointer) -> OpaquePointer?
  ) -> OpaquePointer? {
    // The BIO does not copy the bytes, so it is used only inside this closure.
    Array(text.utf8).withUnsafeBytes { bytes -> OpaquePointer? in
      guard let memory = BIO_new_mem_buf(bytes.baseAddress, Int32(bytes.count)) else { return nil }
      defer { BIO_free_all(memory) }
      return parse(memory)
    }
  }
}
