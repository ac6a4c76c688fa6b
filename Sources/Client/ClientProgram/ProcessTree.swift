internal import Foundation
internal import Glibc

/// The processes that a command has started, as /proc shows them.
///
/// A process group for each command would keep Ctrl-C and the terminal from it, and would miss what `timeout` or `setsid` start.
/// So members are found by their parents, and orphans by the write end of a pipe that they have inherited.
struct ProcessTree {
  private static let maxScans: Int = 100

  let root: pid_t
  let descriptor: Int32
  /// The pipe, as the links in /proc name it.
  let pipe: String

  /// Stops the processes first, so that none starts another unseen.
  func kill() {
    var members: Set<pid_t> = []
    var found: [pid_t] = [root]
    for _ in 0..<Self.maxScans where !found.isEmpty {
      for process in found { Glibc.kill(process, SIGSTOP) }
      members.formUnion(found)
      let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
      found = names.compactMap { pid_t($0) }.filter { process in
        process != getpid() && !members.contains(process)
          && (Self.parent(of: process).map(members.contains) == true || holdsPipe(process))
      }
    }
    for process in members.union(found) { Glibc.kill(process, SIGKILL) }
  }

  private func holdsPipe(_ process: pid_t) -> Bool {
    let path: String = "/proc/\(process)/fd/\(descriptor)"
    var link: stat = stat()
    return lstat(path, &link) == 0 && link.st_mode & S_IWUSR != 0
      && (try? FileManager.default.destinationOfSymbolicLink(atPath: path)) == pipe
  }

  /// proc_pid_stat(5): the file begins with "pid (name) state parent", and the name may have any characters.
  private static func parent(of process: pid_t) -> pid_t? {
    let file: Int32 = open("/proc/\(process)/stat", O_RDONLY | O_CLOEXEC)
    guard file >= 0 else { return nil }
    defer { close(file) }
    var bytes: [UInt8] = .init(repeating: 0, count: 256)
    guard read(file, &bytes, bytes.count) > 0, let end = bytes.lastIndex(of: UInt8(ascii: ")"))
    else { return nil }
    let field: ArraySlice<UInt8>? = bytes[end...].split(separator: UInt8(ascii: " ")).dropFirst(2)
      .first
    return field.flatMap { pid_t(String(decoding: $0, as: UTF8.self)) }
  }
}
