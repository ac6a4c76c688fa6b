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
}
