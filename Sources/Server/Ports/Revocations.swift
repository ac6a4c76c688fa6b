import Settings
package import TLS

/// A server's revocation lists: those of `tls.crl`, and the newest of each CA that it has seen.
package struct Revocations: Sendable {
  /// Nil if `tls.crl` is not set.
  package let lists: RevocationLists?
  /// The newest lists in PEM form; empty if `tls.crl` is not set.
  package private(set) var text: String = ""
  /// Why the lists in `tls.crl` are not the newest, and what to do; nil if they are.
  package private(set) var outdated: String?
  /// Whether `tls.crl` is set, and the server knows no other lists: its data folder had no copy.
  package private(set) var hasOnlyFile: Bool = false
  /// The newest lists so far, also while `tls.crl` is not set.
  private var seen: Result<RevocationLists?, ConfigurationError>

  /// - Parameter previous: those in force. With them, the data folder is not read: its disk may hang.
  /// - Parameter learned: newer lists from another server.
  init(
    _ configuration: AgentConfiguration, after previous: Revocations?, learned: RevocationLists?
  ) throws {
    let file: String = RevocationCopy.path(in: configuration.dataFolder)
    if let previous, case .success = previous.seen {
      seen = previous.seen
    } else {
      seen = RevocationCopy.read(file)
    }
    guard let path = configuration.revocations else {
      lists = nil
      if (try? seen.get())?.revokesAny == true {
        throw ConfigurationError(
          "tls.crl is not set, so the certificates that \(file) lists as revoked would work again: set it or, if that is "
            + "intended, delete that file and restart")
      }
      return
    }
    let earlier: [RevocationLists] = [learned, try seen.get()].compactMap(\.self)
    let lists: RevocationLists = try .init(
      path, after: earlier, authorities: [configuration.authority, configuration.certificate])
    self.lists = lists
    seen = .success(lists)
    hasOnlyFile = earlier.isEmpty
    text = try lists.text()
    guard !lists.outdated.isEmpty else { return }
    outdated =
      "\(path) is behind a revocation list of \(lists.outdated.joined(separator: " and ")) that this or another server has had, and that still "
      + "applies: put the CA's newest list there. If the CA has lost it, append \(file) to the CA's file, and run "
      + "`distlog-client cert revoke --renew`. Give a client that was revoked by mistake a new certificate"
  }
}
