import CPlatform
import Synchronization

/// Returns freed memory to the operating system every few seconds, so that the process's size follows what it uses. In
/// between, the C library keeps freed memory for reuse, which saves page faults. Each event loop has one.
package struct MemoryTrimmer {
  /// Nanoseconds between two runs.
  private static let interval: UInt64 = 4_000_000_000
  /// When the heaps of all threads are trimmed next.
  private static let nextOfAll = Mutex<UInt64>(0)
  private var next: UInt64 = 0

  package init() {}

  /// Trims unless the last run is recent. Returns whether it has.
  package mutating func trimIfDue(now: UInt64) -> Bool {
    guard Self.isDue(&next, now) else { return false }
    cplatform_trim_own_heap()
    // Runs outside the event loop, because it takes milliseconds.
    if Self.nextOfAll.withLock({ Self.isDue(&$0, now) }) {
      Task.detached { cplatform_trim_memory() }
    }
    return true
  }

  private static func isDue(_ next: inout UInt64, _ now: UInt64) -> Bool {
    guard now >= next else { return false }
    next = now + interval
    return true
  }
}
