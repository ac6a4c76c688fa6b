import Glibc
import Raft
import ReplicaRunner

/// Holds the upload thread to a share of one core while entries arrive. Confined to that thread. Times are in nanoseconds.
///
/// A low priority is not enough: Linux can let a thread run on until the next tick. SCHED_IDLE would starve uploads on a busy
/// server, and a thread cannot leave it without privileges.
final class UploadPacer: @unchecked Sendable {
  /// About the longest that a write waits for the core.
  private static let slice: UInt64 = 200_000
  private static let maxPause: UInt64 = 20_000_000
  /// `nextIndex` takes a lock that writes need.
  private static let lookInterval: UInt64 = 20_000_000

  private let nextIndex: () -> UInt64
  private var seenIndex: UInt64 = 0
  private var hasWrites: Bool = false
  private var nextLook: Instant = .zero
  private var sliceEnd: Instant = .zero
  /// The thread's CPU time at the end of the last slice, and when its share allowed that much.
  private var used: UInt64 = 0
  private var due: Instant = .zero

  init(nextIndex: @escaping () -> UInt64) { self.nextIndex = nextIndex }

  func rest(percent: UInt64) {
    let now: Instant = ReplicaRunner.now()
    guard now >= sliceEnd else { return }
    if now >= nextLook {
      let index: UInt64 = nextIndex()
      (hasWrites, seenIndex, nextLook) = (index != seenIndex, index, now + Self.lookInterval)
    }
    let before: UInt64 = used
    used = max(before, Self.cpuTime())
    if hasWrites, percent < 100 {
      // Waiting for a core or the store counts as rest.
      let (needed, passed): (UInt64, UInt64) = ((used - before) * 100 / percent, now.since(due))
      let pause: UInt64 = min(needed - min(needed, passed), Self.maxPause)
      // Even the shortest sleep hands the core over.
      usleep(UInt32(1 + pause / 1_000))
      due = now + pause
    }
    sliceEnd = ReplicaRunner.now() + Self.slice
  }

  private static func cpuTime() -> UInt64 {
    var time: timespec = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
  }
}
