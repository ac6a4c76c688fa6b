internal import Foundation
internal import Glibc

/// The file of `$RECORD_OUTCOME`. It has a name, because `sudo` and Python's `subprocess` close inherited descriptors.
///
/// It is a named pipe: with a regular file, `set -C` would refuse the write, and a second `>` would replace the first outcome.
/// Any user may write to it, but only the command knows its name, which is random and in a folder that others cannot list.
struct OutcomeFile: Sendable {
  private let folder: String
  let path: String

  /// Creates the file, and opens the ends of the worker and of the command. Nil if the temporary folder is not writable.
  init?(ends: inout [Int32]) {
    let parent: String = getenv("TMPDIR").map { String(cString: $0) } ?? ""
    // Hidden, because a command may clean up with `rm -rf /tmp/*`.
    folder = (parent.hasPrefix("/") ? parent : "/tmp") + "/.distlog-outcome-" + UUID().uuidString
    path = folder + "/" + UUID().uuidString
    guard mkdir(folder, 0o700) == 0 else { return nil }
    let isMade: Bool =
      mkfifo(path, 0o600) == 0 && chmod(path, 0o622) == 0 && chmod(folder, 0o711) == 0
    // The command's end also reads, or opening the file would block once this program is killed.
    ends = isMade ? [O_RDONLY | O_NONBLOCK, O_RDWR].map { open(path, $0 | O_CLOEXEC) } : [-1, -1]
    guard ends.contains(-1) else { return }
    for end in ends where end >= 0 { close(end) }
    remove()
    return nil
  }

  func remove() {
    unlink(path)
    rmdir(folder)
  }
}
