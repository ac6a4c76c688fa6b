import Foundation
import Settings
import Testing

struct MachineMemoryTests {
  /// - Parameter files: by path below /sys/fs/cgroup.
  private func limit(groups: String, mount: String, _ files: [String: String]) throws -> Int? {
    let root = FileManager.default.temporaryDirectory.appending(path: "distlog-\(UUID())")
    defer { try? FileManager.default.removeItem(at: root) }
    var all = ["proc/self/cgroup": groups, "proc/self/mountinfo": "40 36 0:36 \(mount)"]
    for (path, text) in files { all["sys/fs/cgroup/" + path] = text }
    for (path, text) in all {
      let file = root.appending(path: path)
      try FileManager.default.createDirectory(
        at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
      try Data("\(text)\n".utf8).write(to: file)
    }
    return MachineMemory.controlGroupLimit(root: root.path)
  }

  private static let v2 = "/ /sys/fs/cgroup rw shared:9 - cgroup2 cgroup2 rw"

  @Test(arguments: [
    "a.slice/d.service/memory.max", "a.slice/d.service/memory.high", "a.slice/memory.max",
  ])
  func `the lowest limit of a systemd unit and its slice counts`(file: String) throws {
    var files = ["a.slice/d.service/memory.max": "900", "a.slice/other.service/memory.max": "1"]
    files[file] = "500"
    #expect(try limit(groups: "0::/a.slice/d.service", mount: Self.v2, files) == 500)
  }

  @Test func `a container of cgroup v2 has the limit of its root, or none`() throws {
    #expect(try limit(groups: "0::/", mount: Self.v2, ["memory.max": "500"]) == 500)
    #expect(try limit(groups: "0::/", mount: Self.v2, ["memory.max": "max"]) == nil)
  }

  @Test(arguments: [
    ("/", "memory/pod/c/memory.limit_in_bytes", "500"),
    ("/pod/c", "memory/memory.limit_in_bytes", "500"),
    ("/pod/c", "memory/memory.stat", "rss 1\nhierarchical_memory_limit 500"),
  ])
  func `limits of cgroup v1 count, on a host and in a container`(
    top: String, file: String, text: String
  ) throws {
    var files = ["memory/memory.limit_in_bytes": "9223372036854771712"]
    files[file] = text
    let mount = "\(top) /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory"
    #expect(try limit(groups: "5:cpu:/\n4:memory:/pod/c\n0::/", mount: mount, files) == 500)
  }
}
