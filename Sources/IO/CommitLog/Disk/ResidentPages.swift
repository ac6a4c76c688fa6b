import CPlatform
import Glibc

/// Tells whether pages of a mapped file are in memory. The kernel does not evict a page that was just used, so one answer
/// serves for a moment, and readers at a log's end make no system call.
final class ResidentPages: @unchecked Sendable {
  // Sendable: `SegmentIndex` asks only under its lock.

  private static let lifetimeNanoseconds: Int = 20_000_000
  /// No page is smaller.
  private static let pageBytes: UInt = 4096
  /// Enough for the pages of a binary search.
  private static let slotCount: Int = 31

  private var slots: [(page: UInt, expiry: Int)] = []

  func contains(_ address: UnsafeRawPointer) -> Bool {
    var time: timespec = .init()
    clock_gettime(CLOCK_MONOTONIC_COARSE, &time)
    let now: Int = time.tv_sec * 1_000_000_000 + time.tv_nsec
    let page: UInt = UInt(bitPattern: address) / Self.pageBytes
    let slot: Int = Int(page) % Self.slotCount
    if slots.isEmpty { slots = .init(repeating: (0, 0), count: Self.slotCount) }
    if slots[slot].page == page, now < slots[slot].expiry { return true }
    guard cplatform_is_resident(address) else { return false }
    slots[slot] = (page, now + Self.lifetimeNanoseconds)
    return true
  }
}

extension Reach {
  /// Declares this thread an event loop, which must not wait for the disk.
  package static func limitThisThread() { cplatform_forbid_waiting() }

  /// For code that runs both on event loops and on other threads.
  package static var ofThisThread: Reach { cplatform_may_wait() ? .disk : .memory }
}
