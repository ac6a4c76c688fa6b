import CommitLog
import Foundation
import Observability

/// The owner of a data folder that root is about to change. The server runs as this user, and could not open root's files.
struct FolderOwner {
  private let folder: String
  private let user: uid_t
  private let group: gid_t

  /// Nil unless root runs this process and another user owns the folder or, if it does not exist yet, the nearest one
  /// above it.
  init?(of folder: String) {
    var url = URL(fileURLWithPath: folder).standardized
    var status = stat()
    while stat(url.path, &status) != 0, url.pathComponents.count > 1 {
      url.deleteLastPathComponent()
    }
    guard geteuid() == 0, status.st_uid != 0 else { return nil }
    (self.folder, user, group) = (url.path, status.st_uid, status.st_gid)
  }

  /// Makes this process the owner, for good: links that the owner has put into the folder must not lead root elsewhere.
  func become() {
    guard setgroups(0, nil) == 0, setgid(group) == 0, setuid(user) == 0 else {
      Exit.leave(CommitLogError.io(file: folder, call: "setuid", code: errno))
    }
    guard access(folder, R_OK | W_OK | X_OK) != 0 else { return }
    LogSink.standardError.write(
      "distlogd: this command writes as the owner of \(folder), user \(user), who has no access to it;"
        + " correct its permissions or, for a copy, `chown -R root` it\n")
    Exit.leave(CommitLogError.io(file: folder, call: "access", code: EACCES))
  }

  /// Makes this process the owner of a data folder that it is about to fill. An empty folder that root has made inside a
  /// user's folder is meant for that user, who makes it anew. `rmdir` fails for any other folder, and for a mount point.
  static func becomeOwner(ofNew folder: String) {
    if let owner = FolderOwner(of: folder) { return owner.become() }
    guard let owner = FolderOwner(of: folder + "/..") else { return }
    guard rmdir(folder) == 0 else { return }
    owner.become()
    mkdir(folder, 0o700)
  }
}
