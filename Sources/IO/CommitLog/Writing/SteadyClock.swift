import CPlatform
import Glibc

/// The clock of a standalone log, which cannot compare its time with other servers. It shows the wall clock's time at
/// the process's start plus the time elapsed since, or the current wall clock if that is earlier.
///
/// If the wall clock jumps ahead, no record expires too early, and no record gets a time in the future, which all later
/// ones would inherit. A correction of a slow wall clock takes effect when the process is restarted.
package struct SteadyClock: Sendable {
  /// Wall clock and elapsed time, read together.
  package struct Reading: Sendable {
    /// The wall clock, ns since 1970.
    package var wall: UInt64
    /// Time since the machine started, including sleep, in ns.
    package var elapsed: UInt64

    package init(wall: UInt64, elapsed: UInt64) {
      self.wall = wall
      self.elapsed = elapsed
    }

    fileprivate static var now: Reading {
      var time = timespec()
      clock_gettime(CLOCK_BOOTTIME, &time)
      return Reading(wall: wallClock(), elapsed: nanoseconds(time))
    }
  }

  private let start: Reading

  package init(start: Reading) { self.start = start }

  /// The time that this clock shows when the system's clocks show `now`, in ns since 1970.
  package func time(at now: Reading) -> UInt64 {
    min(now.wall, start.wall + (max(now.elapsed, start.elapsed) - start.elapsed))
  }

  /// The clock of this process, which starts when it is first used.
  private static let process = SteadyClock(start: .now)

  package static func now() -> UInt64 { process.time(at: .now) }
}
