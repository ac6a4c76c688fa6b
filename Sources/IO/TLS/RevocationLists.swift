internal import COpenSSL
internal import Glibc

/// The revocation lists of a file, and the newer ones that a server has seen before.
package final class RevocationLists: @unchecked Sendable {  // OpenSSL locks a list that it sorts
  /// How long a CA has a valid list.
  package struct Expiry: Sendable {
    package let issuer: String
    package let validity: Validity
    /// When the CA's own certificate ends, in seconds since 1970; nil if the server's files lack it.
    package let authorityEnd: Int64?
  }

  /// A list, and what identifies its CA.
  private struct Entry {
    let list: RevocationList
    let authority: String

    init(_ list: RevocationList, _ signers: [CertificateFile]) {
      self.list = list
      authority = list.authority(among: signers)
    }

    func isReplaced(by others: [Entry], at now: Int64) -> Bool {
      others.contains {
        $0.authority == authority && $0.list.scope == list.scope && $0.list.replaces(list, at: now)
      }
    }

    /// Whether a file with these lists should have this one, too. Numbers of different scopes cannot be compared.
    func isMissing(in file: [Entry]) -> Bool {
      let own: [RevocationList] = file.filter { $0.authority == authority }.map(\.list)
      return own.contains { $0.scope == list.scope }
        ? !isReplaced(by: file, at: .max)
        : own.allSatisfy { $0.validity.start < list.validity.start }
    }
  }

  /// Those of the file, and earlier ones of the same CAs that the file does not replace.
  let inForce: [RevocationList]
  /// The newest lists, also those of CAs that the file lacks: their older lists may come back.
  private let newest: [RevocationList]
  /// The names of the CAs whose list in the file is not the newest.
  package let outdated: [String]
  /// When the next of the lists that are dated ahead replaces earlier ones, in seconds since 1970.
  package let nextStart: Int64?
  /// For each CA, its longest-lasting complete list. CAs of the same name have one each.
  package let expiries: [Expiry]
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
    let now: Int64 = .init(time(nil))
    let given: [Entry] = try TLSFiles.revocationLists(path).map { Entry($0, signers) }
    var kept: [Entry] = []
    for old in earlier.flatMap(\.newest).map({ Entry($0, signers) })
    where !old.isReplaced(by: given + kept, at: now) {
      kept = kept.filter { !$0.isReplaced(by: [old], at: now) } + [old]
    }
    // Of any scope: a serial number names one certificate of its CA (RFC 5280 section 5.1.2.6).
    let missed: [Entry] = kept.filter { old in given.contains { $0.authority == old.authority } }
    inForce = (given + missed).map(\.list)
    newest = (kept + given.filter { !$0.isReplaced(by: kept, at: now) }).map(\.list)
    outdated = Set(missed.filter { $0.isMissing(in: given) }.map(\.list.issuer)).sorted()
    nextStart = inForce.map(\.validity.start).filter { $0 > now }.min()
    let complete: [Entry] = (given + missed).filter { !$0.list.isDelta }
    expiries = Dictionary(grouping: complete, by: \.authority).values.compactMap { entries in
      entries.map(\.list).max { $0.validity.end < $1.validity.end }.map { list in
        let own: [OpaquePointer] = signers.flatMap(\.certificates).filter(list.isSigned)
        return Expiry(
          issuer: list.issuer, validity: list.validity,
          authorityEnd: own.map { PeerIdentity(x509: $0).notAfter }.max())
      }
    }
  }

  private init(only lists: [RevocationList]) {
    (inForce, newest, outdated, signers) = (lists, lists, [], [])
    (nextStart, expiries) = (nil, [])
  }

  /// Those of another server's lists that are newer than the ones in force from the same CAs; nil if there are none.
  /// - Parameter text: the lists in PEM form.
  package func newer(in text: [UInt8]) -> RevocationLists? {
    let now: Int64 = .init(time(nil))
    let own: [Entry] = newest.map { Entry($0, signers) }
    let used: [String] = inForce.map { $0.authority(among: signers) }
    let found: [RevocationList] = RevocationList.all(in: text).map { Entry($0, signers) }
      .filter { used.contains($0.authority) && !$0.isReplaced(by: own, at: now) }.map(\.list)
    return found.isEmpty ? nil : RevocationLists(only: found)
  }

  package var revokesAny: Bool { newest.contains { !$0.entries.isEmpty } }

  /// The newest lists in PEM form.
  package func text() throws(TLSError) -> String { try RevocationList.text(of: newest) }

  /// Turns on revocation checks with these lists.
  func load(into context: OpaquePointer) {
    let store: OpaquePointer? = SSL_CTX_get_cert_store(context)
    for list in inForce { X509_STORE_add_crl(store, list.pointer) }
    X509_STORE_set_flags(store, UInt(X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL))
  }

  /// Whether any list of its CA revokes the certificate that a verification has reached, or has it on a hold that no later
  /// list ends. OpenSSL reads only one list, which it chooses by date.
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
    let now: Int64 = .init(time(nil))
    func isReleased(after hold: RevocationList) -> Bool {
      lists.contains {
        $0.status(of: certificate) == ($0.isDelta ? .released : .unlisted)
          && $0.replaces(hold, at: now) && $0.isSigned(by: OpaquePointer(issuer))
      }
    }
    return lists.contains { list in
      let status: RevocationList.Status = list.status(of: certificate)
      return (status == .revoked || status == .onHold && !isReleased(after: list))
        && list.isSigned(by: OpaquePointer(issuer))
    }
  }
}
