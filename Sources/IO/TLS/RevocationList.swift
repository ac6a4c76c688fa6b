internal import COpenSSL

/// The certificates that one CA has revoked (RFC 5280 section 5).
final class RevocationList {
  let pointer: OpaquePointer

  init(owning pointer: OpaquePointer) { self.pointer = pointer }

  deinit { X509_CRL_free(pointer) }

  var issuer: String { X509Text.distinguishedName(X509_CRL_get_issuer(pointer)) }

  var validity: Validity {
    Validity(
      start: X509Text.seconds(X509_CRL_get0_lastUpdate(pointer)) ?? 0,
      end: X509Text.seconds(X509_CRL_get0_nextUpdate(pointer)) ?? .max)
  }

  /// The entries (`X509_REVOKED *`), which belong to the list.
  var entries: [OpaquePointer] {
    guard let stack = X509_CRL_get_REVOKED(pointer) else { return [] }
    return (0..<OPENSSL_sk_num(stack)).compactMap { OpaquePointer(OPENSSL_sk_value(stack, $0)) }
  }

  /// The number that grows with each list of a CA; 0 if there is none.
  var number: Int {
    guard let found = X509_CRL_get_ext_d2i(pointer, NID_crl_number, nil, nil) else { return 0 }
    let number = found.assumingMemoryBound(to: ASN1_INTEGER.self)
    defer { ASN1_INTEGER_free(number) }
    return max(0, ASN1_INTEGER_get(number))
  }

  static func text(of lists: [RevocationList]) throws(TLSError) -> String {
    try CertificateMaker.text { output in
      lists.allSatisfy { PEM_write_bio_X509_CRL(output, $0.pointer) == 1 } ? 1 : 0
    }
  }

  /// The lists of a text in PEM form, up to its first damage.
  static func all(in text: [UInt8]) -> [RevocationList] {
    text.withUnsafeBytes { bytes in
      defer { ERR_clear_error() }
      guard let memory = BIO_new_mem_buf(bytes.baseAddress, Int32(clamping: bytes.count)) else {
        return []
      }
      defer { BIO_free_all(memory) }
      var lists: [RevocationList] = []
      while let list = PEM_read_bio_X509_CRL(memory, nil, nil, nil) {
        lists.append(RevocationList(owning: list))
      }
      return lists
    }
  }

  func isSigned(by certificate: OpaquePointer) -> Bool {
    ERR_set_mark()
    defer { ERR_pop_to_mark() }
    return X509_NAME_cmp(X509_CRL_get_issuer(pointer), X509_get_subject_name(certificate)) == 0
      && X509_CRL_verify(pointer, X509_get0_pubkey(certificate)) == 1
  }

  func has(_ serial: UnsafePointer<ASN1_INTEGER>?) -> Bool {
    X509_CRL_get0_by_serial(pointer, nil, serial) != 0
  }

  /// False for a certificate that is only on hold, which a later list may end (RFC 5280 section 5.3.1).
  func revokesForGood(_ certificate: OpaquePointer) -> Bool {
    var entry: OpaquePointer?
    guard X509_CRL_get0_by_cert(pointer, &entry, certificate) == 1 else { return false }
    let reason: UnsafeMutablePointer<ASN1_ENUMERATED>? = X509_REVOKED_get_ext_d2i(
      entry, NID_crl_reason, nil, nil)?.assumingMemoryBound(to: ASN1_ENUMERATED.self)
    defer { ASN1_ENUMERATED_free(reason) }
    return ASN1_ENUMERATED_get(reason) != Int(CRL_REASON_CERTIFICATE_HOLD)
  }

  /// The same text for lists that succeed each other: those with one signer and scope (RFC 5280 section 5.2.3).
  func series(among authorities: [CertificateFile]) -> String {
    let signer: Int? = authorities.flatMap(\.certificates).firstIndex(where: isSigned)
    let key: String = signer.map { "\($0)" } ?? "\(bytes(of: NID_authority_key_identifier))"
    let isDelta: Bool = !bytes(of: NID_delta_crl).isEmpty
    return "\(issuer) \(key) \(bytes(of: NID_issuing_distribution_point)) \(isDelta)"
  }

  /// Whether `other`, of the same series, is no longer needed. Clocks go wrong, and a CA that is restored uses numbers
  /// again. So a list that drops entries must be later by both.
  func replaces(_ other: RevocationList) -> Bool {
    let (own, theirs): (Int64, Int64) = (validity.start, other.validity.start)
    // A number is DER, which begins with its length. So bytes compare as numbers do.
    let numbers: [[UInt8]] = [other, self].map { $0.bytes(of: NID_crl_number) }
    let isLater: Bool =
      numbers.contains([]) ? own > theirs : numbers[0].lexicographicallyPrecedes(numbers[1])
    let hasAll: Bool = other.entries.allSatisfy { has(X509_REVOKED_get0_serialNumber($0)) }
    return hasAll ? isLater || own >= theirs : isLater && own >= theirs
  }

  /// The value of an extension; empty if the list has none.
  private func bytes(of identifier: Int32) -> [UInt8] {
    guard let found = X509_CRL_get_ext(pointer, X509_CRL_get_ext_by_NID(pointer, identifier, -1))
    else { return [] }
    let value: UnsafeMutablePointer<ASN1_OCTET_STRING>? = X509_EXTENSION_get_data(found)
    return Array(
      UnsafeBufferPointer(
        start: ASN1_STRING_get0_data(value), count: Int(ASN1_STRING_length(value))))
  }
}
