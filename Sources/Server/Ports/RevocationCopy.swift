import CommitLog
import Foundation
package import Logging
import Settings
import Synchronization
import TLS

/// The file in a data folder that has the server's newest revocation lists. A thread of its own writes it, so that no
/// revocation waits for the disk.
package final class RevocationCopy: Sendable {
  private let folder: String
  private let logger: Logger
  private let thread: DiskThread = .init()
  /// Invariant: not nil only while a job that takes it is queued on `thread`.
  private let unsaved: Mutex<String?> = .init(nil)
  private let failed: Atomic<Bool> = .init(false)

  /// Exists from when a server joins with an empty disk until its first copy is stored.
  private var awaitedMark: String { "\(folder)/awaits-revocations" }

  package init(in folder: String, _ logger: Logger) {
    self.folder = folder
    self.logger = logger
  }

  static func path(in folder: String) -> String { "\(folder)/revocations.pem" }

  static func read(_ file: String) -> Result<RevocationLists?, ConfigurationError> {
    guard access(file, F_OK) == 0 else { return .success(nil) }
    guard let lists = try? RevocationLists(file) else {
      return .failure(
        ConfigurationError(
          "\(file), this server's copy of its revocation lists, is damaged or cannot be read: "
            + "if `serve` has run as another user, `chown -R` the data folder. Otherwise "
            + "make sure that tls.crl has the newest lists, and delete the copy"))
    }
    return .success(lists)
  }

  /// Whether the last write has failed.
  package var hasFailed: Bool { failed.load(ordering: .relaxed) }

  /// Whether a server without a copy needs the leader's lists. Notes that for its next start, when it may be a member.
  package func awaitsLeader(isJoining: Bool) -> Bool {
    let disk: LinuxDisk = .init()
    if disk.exists(awaitedMark) { return true }
    guard isJoining else { return false }
    do {
      _ = try disk.create(awaitedMark)
      try disk.syncFolder(folder)
    } catch {
      logger.error("cannot change the data folder", metadata: ["error": "\(error)"])
    }
    return true
  }

  /// Returns at once. Of the texts that wait for the disk, only the last is written.
  package func save(_ text: String) {
    guard unsaved.withLock({ exchange(&$0, with: text) }) == nil else { return }
    thread.run { [self] in
      do {
        if let text = unsaved.withLock({ $0.take() }) { try write(text) }
        failed.store(false, ordering: .relaxed)
      } catch {
        guard !failed.exchange(true, ordering: .relaxed) else { return }
        logger.warning(
          "cannot store the revocation lists yet: after a restart, only tls.crl would have them",
          metadata: ["error": "\(error)"])
      }
    }
  }

  /// Waits for the last write. `save` must not be called afterwards.
  package func stop() { thread.stop() }

  private func write(_ text: String) throws {
    let path: String = Self.path(in: folder)
    let disk: LinuxDisk = .init()
    if FileManager.default.contents(atPath: path) != Data(text.utf8) {
      let file: LinuxFile = try disk.create(path + ".new")
      try file.write(Array(text.utf8), at: 0)
      try file.sync()
      try disk.rename(path + ".new", to: path)
      try disk.syncFolder(folder)
    }
    if disk.exists(awaitedMark) { try disk.remove(awaitedMark) }
  }
}
