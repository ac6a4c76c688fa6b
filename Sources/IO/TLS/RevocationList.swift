internal import COpenSSL

/// The certificates that one CA has revoked (RFC 5280 section 5).
final class RevocationList {
  /// What a list says about a certificate (RFC 5280 section 5.3.1). Only a delta list names one that is released.
  enum Status { case unlisted, onHold, released, revoked }

  /// By how many seconds `cert revoke` dates its lists back.
  static let backdating: Int64 = 3600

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

  /// The number that grows with each list of a CA, in DER; empty if there is none. It may have 20 bytes (RFC 5280
  /// section 5.2.3). DER begins with the length, so these bytes compare as the numbers do.
  var number: [UInt8] { bytes(of: NID_crl_number) }

  /// Whether this list has only the changes since a complete one (RFC 5280 section 5.2.4).
  var isDelta: Bool { !bytes(of: NID_delta_crl).isEmpty }

  /// The same text for those lists of a CA that succeed each other (RFC 5280 section 5.2.3).
  var scope: String { "\(bytes(of: NID_issuing_distribution_point)) \(isDelta)" }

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

  func has(_ serial: cossl_const_asn1?) -> Bool {
    X509_CRL_get0_by_serial(pointer, nil, serial) != 0
  }

  func status(of certificate: OpaquePointer) -> Status {
    var entry: OpaquePointer?
    guard X509_CRL_get0_by_cert(pointer, &entry, certificate) != 0 else { return .unlisted }
    return Self.status(in: entry)
  }

  private static func status(in entry: OpaquePointer?) -> Status {
    switch cossl_revocation_reason(entry) {
    case Int(CRL_REASON_CERTIFICATE_HOLD): .onHold
    case Int(CRL_REASON_REMOVE_FROM_CRL): .released
    default: .revoked
    }
  }

  /// The same text for all lists of one CA. RFC 5280 goes by the name alone, but private CAs often share a name.
  func authority(among authorities: [CertificateFile]) -> String {
    let signer: Int? = authorities.flatMap(\.certificates).firstIndex(where: isSigned)
    return signer.map { "\($0)" } ?? "\(issuer) \(bytes(of: NID_authority_key_identifier))"
  }

  /// Whether `other`, of the same CA and scope, is no longer needed. Clocks go wrong, and a CA that is restored uses numbers
  /// again. So a list that drops entries must be later by both.
  /// - Parameter now: until its own date, a list replaces none whose date has come. `.max` ignores that.
  func replaces(_ other: RevocationList, at now: Int64) -> Bool {
    let (own, theirs): (Int64, Int64) = (validity.start, other.validity.start)
    if theirs <= now, now < own { return false }
    let isLater: Bool = follows(other)
    return other.entries.allSatisfy(covers) ? isLater || own >= theirs : isLater && own >= theirs
  }

  /// By number; by date if a list has none. The one with a number may have been made later than its date says.
  private func follows(_ other: RevocationList) -> Bool {
    switch (number.isEmpty, other.number.isEmpty) {
    case (false, false): other.number.lexicographicallyPrecedes(number)
    case (true, true): validity.start > other.validity.start
    case (true, false): validity.start > other.validity.start + Self.backdating
    case (false, true): !other.follows(self)
    }
  }

  /// Whether this list has an entry of another one, too. A hold can end, so it does not stand for a revocation.
  private func covers(_ entry: OpaquePointer) -> Bool {
    var own: OpaquePointer?
    guard X509_CRL_get0_by_serial(pointer, &own, X509_REVOKED_get0_serialNumber(entry)) != 0 else {
      return false
    }
    return Self.status(in: own) == .revoked || Self.status(in: entry) != .revoked
  }

  /// The value of an extension; empty if the list has none.
  private func bytes(of identifier: Int32) -> [UInt8] {
    guard let found = X509_CRL_get_ext(pointer, X509_CRL_get_ext_by_NID(pointer, identifier, -1))
    else { return [] }
    let value = X509_EXTENSION_get_data(found)
    return Array(
      UnsafeBufferPointer(
        start: ASN1_STRING_get0_data(value), count: Int(ASN1_STRING_length(value))))
  }
}
