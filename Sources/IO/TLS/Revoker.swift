internal import COpenSSL

/// Signs a new revocation list of a CA, with all entries of its earlier ones.
package final class Revoker {
  private let signer: Signer
  private let list: RevocationList
  /// The lists of other CAs in the same file.
  private var others: [RevocationList] = []
  /// The lists of this CA that the new one replaces.
  private var continued: [RevocationList] = []

  /// - Parameter file: a file with the lists so far; nil if there are none.
  package init(authority: CertificateMaker.Pair, continuing file: String?) throws(TLSError) {
    signer = try Signer(authority)
    guard let new = X509_CRL_new() else { throw .setup(OpenSSLError.takeText()) }
    list = RevocationList(owning: new)
    guard X509_get_key_usage(signer.certificate) & UInt32(KU_CRL_SIGN) != 0 else {
      throw .file(
        path: "the CA", problem: "may not sign revocation lists (its key usage lacks cRLSign)",
        remedy: "remove the subject from the access rules instead")
    }
    if let file { others = try adoptEntries(in: file) }
  }

  /// Adds the entries of this CA's lists in a further file.
  package func include(_ file: String) throws(TLSError) { _ = try adoptEntries(in: file) }

  /// Returns the lists of other CAs.
  private func adoptEntries(in file: String) throws(TLSError) -> [RevocationList] {
    let lists: [RevocationList] = try TLSFiles.revocationLists(file)
    // By the signature, because two CAs may have the same name.
    let own: [RevocationList] = lists.filter { $0.isSigned(by: signer.certificate) }
    continued += own
    for earlier in own {
      let new: [OpaquePointer] = earlier.entries.filter {
        !list.has(X509_REVOKED_get0_serialNumber($0))
      }
      for entry in new { try add(X509_REVOKED_dup(entry)) }
    }
    return lists.filter { one in !own.contains { $0 === one } }
  }

  /// Number of revoked certificates.
  package var count: Int { list.entries.count }

  package func hasIssued(_ file: CertificateFile) -> Bool {
    defer { ERR_clear_error() }
    return X509_verify(file.certificate, signer.key) == 1
  }

  package func hasRevoked(_ file: CertificateFile) -> Bool {
    list.has(X509_get0_serialNumber(file.certificate))
  }

  /// Adds a serial number in hexadecimal. Returns false if it was in the list.
  package func revoke(serial: String, at now: Int64) throws(TLSError) -> Bool {
    var parsed: OpaquePointer?
    defer { BN_free(parsed) }
    guard BN_hex2bn(&parsed, serial) == serial.utf8.count, parsed != nil,
      let number = BN_to_ASN1_INTEGER(parsed, nil)
    else { throw .setup("\"\(serial)\" is not a serial number") }
    defer { ASN1_INTEGER_free(number) }
    guard !list.has(number) else { return false }
    let entry = X509_REVOKED_new()
    guard X509_REVOKED_set_serialNumber(entry, number) == 1,
      Self.set(now, { X509_REVOKED_set_revocationDate(entry, $0) })
    else {
      X509_REVOKED_free(entry)
      throw .setup(OpenSSLError.takeText())
    }
    try add(entry)
    return true
  }

  /// Returns the new contents of the file, in PEM form. Times are in seconds since 1970.
  package func sign(at now: Int64, until end: Int64) throws(TLSError) -> String {
    let pointer = list.pointer
    let number: cossl_asn1? = nextNumber()
    // An hour ago, for readers whose clock is slow. Not before a continued list, which would then seem to be the later one.
    let start: Int64 = continued.reduce(now - RevocationList.backdating) {
      max($0, min($1.validity.start, now))
    }
    var context = X509V3_CTX()
    X509V3_set_ctx(&context, signer.certificate, nil, nil, pointer, 0)
    let keyID = X509V3_EXT_nconf_nid(nil, &context, NID_authority_key_identifier, "keyid,issuer")
    defer {
      ASN1_INTEGER_free(number)
      X509_EXTENSION_free(keyID)
    }
    guard X509_CRL_set_version(pointer, 1) == 1,  // 1 means version 2
      X509_CRL_set_issuer_name(pointer, X509_get_subject_name(signer.certificate)) == 1,
      Self.set(start, { X509_CRL_set1_lastUpdate(pointer, $0) }),
      Self.set(end, { X509_CRL_set1_nextUpdate(pointer, $0) }),
      number != nil,
      X509_CRL_add1_ext_i2d(pointer, NID_crl_number, UnsafeMutableRawPointer(number), 0, 0) == 1,
      X509_CRL_add_ext(pointer, keyID, -1) == 1, X509_CRL_sort(pointer) == 1,
      X509_CRL_sign(pointer, signer.key, nil) > 0  // with the default hash of the key's type
    else { throw .setup(OpenSSLError.takeText()) }
    return try RevocationList.text(of: others + [list])
  }

  /// One more than the highest number so far; nil without memory. The caller frees it.
  private func nextNumber() -> cossl_asn1? {
    let last: [UInt8] = continued.map(\.number).max { $0.lexicographicallyPrecedes($1) } ?? []
    let digits: [UInt8] = Array(last.dropFirst(2))  // after DER's tag and length
    guard let number = BN_bin2bn(digits, Int32(clamping: digits.count), nil) else { return nil }
    defer { BN_free(number) }
    return BN_add_word(number, 1) == 1 ? BN_to_ASN1_INTEGER(number, nil) : nil
  }

  private func add(_ entry: OpaquePointer?) throws(TLSError) {
    guard entry != nil, X509_CRL_add0_revoked(list.pointer, entry) == 1 else {
      X509_REVOKED_free(entry)
      throw .setup(OpenSSLError.takeText())
    }
  }

  private static func set(
    _ seconds: Int64, _ store: (cossl_asn1) -> Int32
  ) -> Bool {
    guard let time = ASN1_TIME_set(nil, Int(seconds)) else { return false }
    defer { ASN1_TIME_free(time) }
    return store(time) == 1
  }
}
