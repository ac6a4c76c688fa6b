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

  /// Gives the owner the folder, which root has just made anew in a folder of its own.
  func receiveFolder() throws {
    let paths = try FileManager.default.subpathsOfDirectory(atPath: folder).map {
      "\(folder)/\($0)"
    }
    // The contents first, while the owner cannot change them.
    for path in paths.sorted(by: >) + [folder] {
      try FileManager.default.setAttributes(
        [.ownerAccountID: user, .groupOwnerAccountID: group], ofItemAtPath: path)
    }
  }
}
