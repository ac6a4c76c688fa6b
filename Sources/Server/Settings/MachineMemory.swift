import Foundation
import LogAPI

/// The memory that this process can use.
package enum MachineMemory {
  private static let maxForCallers = 1 << 30
  private static let minForCallers = 64 << 20

  /// Default of `limits.memoryBytes`: a quarter of the memory, but at least 64 MiB and at most 1 GiB.
  static var share: Int { min(max(bytes / 4, minForCallers), maxForCallers) }

  /// Memory of the machine, or of the container or systemd unit if that has less.
  private static var bytes: Int {
    min(Int(clamping: ProcessInfo.processInfo.physicalMemory), controlGroupLimit() ?? .max)
  }

  /// The lowest memory limit of this process's control group and of those above it, in cgroup v1 or v2; see cgroups(7).
  ///
  /// - Parameter root: the folder that has /proc and /sys.
  package static func controlGroupLimit(root: String = "") -> Int? {
    func lines(_ path: String) -> [Substring] {
      let content = try? FileHandle(forReadingAtPath: root + path)?.readToEnd()
      return TypedText.lines(String(decoding: content ?? Data(), as: UTF8.self))
    }
    let groups = lines("/proc/self/cgroup")
    let folders = lines("/proc/self/mountinfo").flatMap { Self.folders(ofMount: $0, groups) }
    var limits: [Substring] = []
    for folder in folders + ["/sys/fs/cgroup"] {
      // Above memory.high (systemd's MemoryHigh), the kernel slows a process down until it misses its heartbeats.
      for file in ["memory.max", "memory.high", "memory.limit_in_bytes"] {
        limits += lines("\(folder)/\(file)")
      }
      // In v1, this includes the groups that a container does not see.
      let name = "hierarchical_memory_limit "
      for line in lines("\(folder)/memory.stat") where line.hasPrefix(name) {
        limits.append(line.dropFirst(name.count))
      }
    }
    return limits.compactMap { Int($0) }.min()
  }

  /// The folders of this process's group and of those above it; none if the mount does not control memory.
  ///
  /// - Parameter mount: a line of mountinfo; see proc(5).
  private static func folders(ofMount mount: Substring, _ groups: [Substring]) -> [String] {
    func hasMemory(_ list: Substring) -> Bool { list.split(separator: ",").contains("memory") }
    func unescaped(_ path: Substring) -> String {
      String(path).replacing("\\040", with: " ").replacing("\\134", with: "\\")
    }
    let fields = mount.split(separator: " ")
    guard let dash = fields.firstIndex(of: "-"), dash > 4, dash + 3 < fields.count
    else { return [] }
    let isV2 = fields[dash + 1] == "cgroup2"
    guard isV2 || fields[dash + 1] == "cgroup" && hasMemory(fields[dash + 3]) else { return [] }
    for group in groups {
      let parts = group.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
      guard parts.count == 3, isV2 ? parts[1].isEmpty : hasMemory(parts[1]) else { continue }
      // In a container, the mount often begins at the container's own group.
      let top = unescaped(fields[3]).split(separator: "/")
      let path = parts[2].split(separator: "/")
      guard path.starts(with: top), !path.contains("..") else { continue }
      var folders = [unescaped(fields[4])]
      for name in path.dropFirst(top.count) { folders.insert("\(folders[0])/\(name)", at: 0) }
      return folders
    }
    return []
  }
}
