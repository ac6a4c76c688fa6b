import CommitLog
import Foundation
package import Settings

extension AgentConfiguration {
  /// Checks that `node.dataDir` can hold a log. If it has one already, also checks that its file `identity` is
  /// readable, and not of a later version of distlog. Changes nothing.
  /// - Throws: `DataFolderError`, which names the path and the problem, or a `CommitLogError` about `identity`.
  package func checkDataFolder() throws {
    try PrivateTmp.refuse(dataFolder)
    let path = dataFolder
    var isFolder: ObjCBool = false
    if FileManager.default.fileExists(atPath: path, isDirectory: &isFolder) {
      guard isFolder.boolValue else {
        throw DataFolderError("node.dataDir: \(path) is a file, not a folder")
      }
      guard access(path, R_OK | W_OK | X_OK) == 0 else {
        throw unwritable(path, otherwise: "is not writable for this user")
      }
      _ = try LogIdentity(ofDataFolder: path, disk: LinuxDisk())
      return
    }
    var parent = URL(fileURLWithPath: path).deletingLastPathComponent()
    while !FileManager.default.fileExists(atPath: parent.path), parent.path != "/" {
      parent.deleteLastPathComponent()
    }
    guard access(parent.path, W_OK | X_OK) == 0 else {
      throw unwritable(
        parent.path, otherwise: "does not exist and cannot be created in \(parent.path)")
    }
  }

  /// The error of a start, or the fault of the data folder if that is why a file could not be written.
  package func explained(_ error: any Error) -> any Error {
    guard case CommitLogError.io(let file, _, let code) = error, code == EROFS || code == EACCES
    else {
      return error
    }
    do { try checkDataFolder() } catch let fault as DataFolderError { return fault } catch {}
    return DataFolderError("\(error)\(ownerAdvice(for: file))")
  }

  /// The end of a message about a path in the data folder; empty unless another user owns it or, if it cannot be reached, the
  /// nearest folder above it.
  package func ownerAdvice(for path: String) -> String {
    var url: URL = .init(fileURLWithPath: path).standardized
    var status: stat = .init()
    while stat(url.path, &status) != 0, url.pathComponents.count > 1 {
      url.deleteLastPathComponent()
    }
    let whole: String = URL(fileURLWithPath: dataFolder).standardized.path
    guard status.st_uid != geteuid(), (url.path + "/").hasPrefix(whole + "/") else { return "" }
    return "; user \(status.st_uid) owns it: if `serve` has run as that user, "
      + "run `chown -R \(geteuid()):\(getegid()) '\(whole)'`"
  }

  /// The systemd unit makes all but /var/lib/distlog read-only, and hides the home folders.
  private func unwritable(_ existing: String, otherwise fault: String) -> DataFolderError {
    let whole: String = URL(fileURLWithPath: dataFolder).standardizedFileURL.path
    if ["/home/", "/root/", "/run/user/"].contains(where: (whole + "/").hasPrefix) {
      return DataFolderError(
        "node.dataDir: \(dataFolder) \(fault); the systemd unit hides home folders (ProtectHome), so under it "
          + "choose a folder in /var/lib/distlog")
    }
    // `access` reports a lacking right before a read-only mount.
    var mount: statvfs = .init()
    guard statvfs(existing, &mount) == 0, mount.f_flag & UInt(ST_RDONLY) != 0 else {
      return DataFolderError("node.dataDir: \(dataFolder) \(fault)\(ownerAdvice(for: existing))")
    }
    let word: String = whole.contains(" ") ? "\"\(whole)\"" : whole
    return DataFolderError(
      "node.dataDir: \(dataFolder) is on a read-only file system; under systemd, create the folder for the server's "
        + "user, and add the lines [Service] and ReadWritePaths=\(word) with `systemctl edit distlogd`"
    )
  }
}

/// The data folder cannot be used. The message names the folder and the reason.
package struct DataFolderError: Error, CustomStringConvertible {
  package let description: String

  init(_ description: String) { self.description = description }
}
