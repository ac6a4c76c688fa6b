internal import COpenSSL

/// The revocation lists of a file, and the newer ones that a server has seen before.
package final class RevocationLists: @unchecked Sendable {  // OpenSSL locks a list that it sorts
  /// A list, and what identifies the series that it belongs to.
  private typealias Entry = (list: RevocationList, series: String)

  /// Those of the file, and earlier ones of the same CAs that the file does not replace.
  let inForce: [RevocationList]
  /// The newest lists, also those of CAs that the file lacks: their older lists may come back.
  private let newest: [RevocationList]
  /// The names of the CAs whose list in the file is not the newest.
  package let outdated: [String]
  private let signers: [CertificateFile]

  /// - Parameters:
  ///   - earlier: the lists that were seen before.
  ///   - authorities: files with CA certificates, by which CAs of the same name are told apart.
  package init(
    _ path: String, after earlier: [RevocationLists] = [], authorities: [String] = []
  ) throws(TLSError) {
    TLSContext.startLibrary()
    let signers: [CertificateFile] = authorities.compactMap { try? CertificateFile($0) }
    self.signers = signers
    func entry(_ list: RevocationList) -> Entry { (list, list.series(among: signers)) }
    func isReplaced(_ old: Entry, by others: [Entry]) -> Bool {
      others.contains { $0.series == old.series && $0.list.replaces(old.list) }
    }
    let given: [Entry] = try TLSFiles.revocationLists(path).map(entry)
    var kept: [Entry] = []
    for old in earlier.flatMap(\.newest).map(entry) where !isReplaced(old, by: given + kept) {
      kept.append(old)
    }
    let missed: [Entry] = kept.filter { old in given.contains { $0.series == old.series } }
    inForce = (given + missed).map(\.list)
    newest = (kept + given.filter { !isReplaced($0, by: kept) }).map(\.list)
    outdated = Set(missed.map(\.list.issuer)).sorted()
  }

  private init(only lists: [RevocationList]) {
    (inForce, newest, outdated, signers) = (lists, lists, [], [])
  }

  /// Those of another server's lists that are newer than the ones in force from the same CAs; nil if there are none.
  /// - Parameter text: the lists in PEM form.
  package func newer(in text: [UInt8]) -> RevocationLists? {
    let own: [Entry] = newest.map { ($0, $0.series(among: signers)) }
    let used: [String] = inForce.map { $0.series(among: signers) }
    let found: [RevocationList] = RevocationList.all(in: text).filter { list in
      let series: String = list.series(among: signers)
      return used.contains(series)
        && !own.contains { $0.series == series && $0.list.replaces(list) }
    }
    return found.isEmpty ? nil : RevocationLists(only: found)
  }

  package var revokesAny: Bool { newest.contains { !$0.entries.isEmpty } }

  /// The newest lists in PEM form.
  package func text() throws(TLSError) -> String { try RevocationList.text(of: newest) }

  /// The end of each CA's longest-lasting list, by the CA's name.
  var validities: [String: Validity] {
    Dictionary(inForce.map { ($0.issuer, $0.validity) }) { $0.end > $1.end ? $0 : $1 }
  }

  /// Turns on revocation checks with these lists.
  func load(into context: OpaquePointer) {
    let store: OpaquePointer? = SSL_CTX_get_cert_store(context)
    for list in inForce { X509_STORE_add_crl(store, list.pointer) }
    X509_STORE_set_flags(store, UInt(X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL))
  }

  /// Whether any list of its CA revokes the certificate that a verification has reached. OpenSSL reads only one list, which
  /// it chooses by date.
  static func revokeCurrent(of verification: OpaquePointer) -> Bool {
    let flags: UInt = X509_VERIFY_PARAM_get_flags(X509_STORE_CTX_get0_param(verification))
    guard flags & UInt(X509_V_FLAG_CRL_CHECK) != 0,
      let certificate = X509_STORE_CTX_get_current_cert(verification),
      let issuer = OPENSSL_sk_value(
        X509_STORE_CTX_get0_chain(verification), X509_STORE_CTX_get_error_depth(verification) + 1),
      let found = X509_STORE_CTX_get1_crls(verification, X509_get_issuer_name(certificate))
    else { return false }
    defer { OPENSSL_sk_free(found) }
    let lists: [RevocationList] = (0..<OPENSSL_sk_num(found)).compactMap {
      OpaquePointer(OPENSSL_sk_value(found, $0)).map(RevocationList.init(owning:))
    }
    return lists.contains {
      $0.revokesForGood(certificate) && $0.isSigned(by: OpaquePointer(issuer))
    }
  }
}
