import CommitLog
import Foundation
import Settings
package import TLS

/// A server's revocation lists: those of `tls.crl`, and the newest of each CA, which it keeps in its data folder.
package struct Revocations: Sendable {
  /// Nil if `tls.crl` is not set.
  package let lists: RevocationLists?
  /// The newest lists in PEM form; empty if `tls.crl` is not set.
  package private(set) var text: String = ""
  /// Why the lists in `tls.crl` are not the newest, and what to do; nil if they are.
  package private(set) var outdated: String?
  /// Nil unless known revocations have no effect.
  package private(set) var warning: String?
  private let folder: String
  /// What the data folder still lacks.
  private var unsaved: String?

  private static let fileName: String = "revocations.pem"

  /// - Parameter previous: those in force, which a full disk may have kept from being saved.
  /// - Parameter learned: newer lists from another server.
  init(
    _ configuration: AgentConfiguration, after previous: Revocations?, learned: RevocationLists?
  ) throws {
    folder = configuration.dataFolder
    let file: String = "\(folder)/\(Self.fileName)"
    guard let path = configuration.revocations else {
      lists = nil
      if (try? RevocationLists(file))?.revokesAny == true {
        warning =
          "tls.crl is not set, so the certificates that \(file) lists as revoked work again: set it or, if that is intended, delete that file"
      }
      return
    }
    let saved: RevocationLists? = try Self.read(file)
    let lists: RevocationLists = try .init(
      path,
      after: [learned, previous?.unsaved == nil ? nil : previous?.lists, saved].compactMap(\.self),
      authorities: [configuration.authority, configuration.certificate])
    self.lists = lists
    text = try lists.text()
    unsaved = try text == saved?.text() ? nil : text
    guard !lists.outdated.isEmpty else { return }
    outdated =
      "\(path) is behind a revocation list of \(lists.outdated.joined(separator: " and ")) that this or another server has had, and that still "
      + "applies: put the CA's newest list there. If the CA has lost it, append \(file) to the CA's file, and run "
      + "`distlog-client cert revoke --renew`"
  }

  /// Stores the newest lists unless the data folder has them; durable on return.
  package mutating func save() throws {
    guard let unsaved else { return }
    let (disk, path): (LinuxDisk, String) = (LinuxDisk(), "\(folder)/\(Self.fileName)")
    let file: LinuxFile = try disk.create(path + ".new")
    try file.write(Array(unsaved.utf8), at: 0)
    try file.sync()
    try disk.rename(path + ".new", to: path)
    try disk.syncFolder(folder)
    self.unsaved = nil
  }

  private static func read(_ file: String) throws(ConfigurationError) -> RevocationLists? {
    guard access(file, F_OK) == 0 else { return nil }
    guard let lists = try? RevocationLists(file) else {
      throw ConfigurationError(
        "\(file), this server's copy of its revocation lists, is damaged or cannot be read: "
          + "make sure that tls.crl has the newest lists, and delete the copy")
    }
    return lists
  }
}
