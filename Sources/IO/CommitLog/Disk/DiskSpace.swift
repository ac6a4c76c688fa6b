import Glibc

/// Free and used bytes on the disk that holds a folder.
package struct DiskSpace: Sendable {
  package var free: UInt64 = 0
  package var used: UInt64 = 0
  package var total: UInt64 { free + used }

  package init(free: UInt64, used: UInt64) {
    self.free = free
    self.used = used
  }

  /// Asks the system for the free and used space. Both are 0 if the system does not report them.
  package init(_ folder: String) {
    var status = statvfs()
    guard statvfs(folder, &status) == 0 else { return }
    let unit = UInt64(status.f_frsize)
    free = UInt64(status.f_bavail) * unit
    used = UInt64(status.f_blocks - status.f_bfree) * unit
  }
}
