import Jobs
import Mutants

/// When some schedules need a write: at the first of their next times, or when the clock proves one of those false.
/// It takes times in seconds since 1970.
struct ScheduleTimer {
  private static let second: UInt64 = 1_000_000_000

  private var first: UInt64 = .max
  /// The latest time from which a next one was computed; nil if there is no schedule.
  private var latestSince: UInt64?

  init() {}

  init(next: UInt64, since: UInt64) {
    first = next
    latestSince = since
  }

  mutating func add(_ other: ScheduleTimer) {
    first = min(first, other.first)
    if let since = other.latestSince { latestSince = max(latestSince ?? 0, since) }
  }

  func isDue(by clock: JobClock) -> Bool { hasCome(by: clock) || isFalse(by: clock) }

  func hasCome(by clock: JobClock) -> Bool {
    first <= (Mutant.schedulesRunEarly.isOn ? clock.latest : clock.earliest) / Self.second
  }

  func isFalse(by clock: JobClock) -> Bool {
    latestSince ?? 0 > (clock.latest + JobClock.tolerance) / Self.second
      && !Mutant.falseScheduleTimesStay.isOn
  }

  /// The nanoseconds until the next look at the clock, which may jump; nil if none is needed.
  /// - Parameter longest: also the pause for a time that has come, but had to wait.
  func wait(by clock: JobClock, atMost longest: UInt64) -> UInt64? {
    guard latestSince != nil else { return nil }
    let (time, overflows): (UInt64, Bool) = first.multipliedReportingOverflow(by: Self.second)
    return overflows || time <= clock.earliest ? longest : min(longest, time - clock.earliest)
  }
}
