package import Raft
import Synchronization

/// Decides whether a follower waives commit notices: only while writes are frequent and nobody reads from it. It then learns of
/// each commit with the next entries, so the first read has to wait for that. Any thread.
package final class NoticeWaiver: Sendable {
  /// How long after a read no notice is waived, in nanoseconds.
  private static let afterRead: UInt64 = 5_000_000_000
  /// How long after a waiver reads still wait for its commit, in nanoseconds. The leader may be gone.
  private static let maxWait: UInt64 = 100_000_000

  private struct State {
    var readers: Int = 0
    var readUntil: Instant = .zero
    /// A leaky bucket: each write adds `RaftSettings.noticeDelay`.
    var busyUntil: Instant = .zero
    var waived: (index: UInt64, awaitedUntil: Instant) = (0, .zero)
  }

  private let state: Mutex<State> = Mutex(State())

  package init() {}

  /// Counts a write of the entries up to `index`, and returns whether their notice is waived.
  package func waives(through index: UInt64, _ settings: RaftSettings, at now: Instant) -> Bool {
    guard let writes = settings.writesBeforeWaiver else { return false }
    let delay: UInt64 = settings.noticeDelay
    let threshold: UInt64 = writes * delay
    return state.withLock { state in
      let level: UInt64 = min(state.busyUntil.since(now) + delay, 2 * threshold)
      state.busyUntil = now + level
      guard level >= threshold, state.readers == 0, now >= state.readUntil else { return false }
      state.waived = (index, now + Self.maxWait)
      return true
    }
  }

  /// No notice is waived until `endRead`.
  package func beginRead() { state.withLock { $0.readers += 1 } }

  package func endRead(at now: Instant) {
    state.withLock { state in
      state.readers -= 1
      state.readUntil = now + Self.afterRead
    }
  }

  /// Returns the index that has to be applied before the read, if any.
  package func noteRead(at now: Instant) -> UInt64? {
    state.withLock { state in
      state.readUntil = now + Self.afterRead
      return now < state.waived.awaitedUntil ? state.waived.index : nil
    }
  }
}
