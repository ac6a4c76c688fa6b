import Foundation

/// systemd's `PrivateTmp=yes` gives a unit its own /tmp and /var/tmp, and deletes them when the unit stops.
enum PrivateTmp {
  /// Throws if `folder` is in one of those, and the unit is the server's. A program that starts servers for its tests
  /// may use its own.
  static func refuse(_ folder: String) throws(DataFolderError) {
    // The mount's source is the folder systemd-private-BOOT-UNIT-RANDOM/tmp.
    let parts: [Substring] = mountSource(of: folder)?.split(separator: "/") ?? []
    guard let owner = parts.first(where: { $0.hasPrefix("systemd-private-") }),
      owner.contains("distlog")
        || ProcessInfo.processInfo.environment["SYSTEMD_EXEC_PID"] == "\(getpid())"
    else { return }
    throw DataFolderError(
      "node.dataDir: \(folder) is in the unit's own /tmp or /var/tmp, which systemd deletes at each stop (PrivateTmp): "
        + "choose a folder in /var/lib/distlog")
  }

  /// Which folder of its file system is mounted where `path` is, or would be created; see proc(5).
  private static func mountSource(of path: String) -> Substring? {
    let parts: [Substring] = (path.hasPrefix("/") ? ["/"] : ["."]) + path.split(separator: "/")
    let ancestors: [String] = parts.indices.map { parts[...$0].joined(separator: "/") }
    guard let existing = ancestors.last(where: { access($0, F_OK) == 0 }) else { return nil }
    let descriptor: Int32 = open(existing, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    let mount: Substring? = rows("/proc/self/fdinfo/\(descriptor)")
      .first { $0.first == "mnt_id:" }?.last
    return rows("/proc/self/mountinfo").first { $0.count > 3 && $0[0] == mount }?[3]
  }

  private static func rows(_ file: String) -> [[Substring]] {
    let content: Data? = try? FileHandle(forReadingAtPath: file)?.readToEnd()
    return String(decoding: content ?? Data(), as: UTF8.self).split(separator: "\n").map {
      $0.split(whereSeparator: \.isWhitespace)
    }
  }
}
