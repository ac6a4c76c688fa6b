import CommitLog
import Glibc
import Maintenance
import Raft
import Replication

/// Memory that a server shares with a process test (Tests/Harness/harness/maintenance.py), which can then pause maintenance and wait
/// until it is idle.
final class MaintenanceControl {
  private struct Words {
    /// The test raises `request` after it has set `pauses`.
    var pauses: UInt64
    var request: UInt64
    /// The request for which the words below hold.
    var answered: UInt64
    /// The commit index when that request arrived.
    var commit: UInt64
    var isRunningJob: UInt64
    /// As in `MaintenanceScheduler`; 0 while there is work.
    var idleIndex: UInt64
  }

  private let words: UnsafeMutablePointer<Words>
  private var request: UInt64 = 0

  /// Nil unless a test has started this process.
  init?() {
    guard let path = getenv("TEST_MAINTENANCE"), case let file = open(path, O_RDWR), file >= 0
    else { return nil }
    defer { close(file) }
    let size: Int = MemoryLayout<Words>.size
    guard lseek(file, 0, SEEK_END) == size,
      let memory = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0),
      memory != MAP_FAILED
    else { return nil }
    words = memory.bindMemory(to: Words.self, capacity: 1)
  }

  deinit { munmap(words, MemoryLayout<Words>.size) }

  /// Returns whether a new request has come, which needs a turn.
  @discardableResult
  func exchange(with replica: Replica<LinuxDisk>) -> Bool {
    // One call late, so that the test cannot see it before the other words.
    words.pointee.answered = request
    let asked: UInt64 = words.pointee.request
    let isNew: Bool = asked != request
    if isNew {
      request = asked
      replica.maintenance.isPaused = words.pointee.pauses != 0
      replica.maintenance.recheck(at: replica.now)
      words.pointee.commit = replica.core.commit
    }
    words.pointee.isRunningJob = replica.maintenance.isRunningJob ? 1 : 0
    words.pointee.idleIndex = replica.maintenance.idleIndex ?? 0
    return isNew
  }
}
