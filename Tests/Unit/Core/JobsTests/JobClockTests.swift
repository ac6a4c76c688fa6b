import Jobs
import Testing

@Suite struct JobClockTests {
  private let hour: UInt64 = 3_600_000_000_000

  @Test func `a delay begins at its stamp, or by the other clock if that stamp is in the future`() {
    let clock = JobClock(earliest: 3 * hour, latest: 5 * hour)
    #expect(clock.start(stamp: 5 * hour, logTime: hour) == (5 * hour, false))
    #expect(clock.start(stamp: 6 * hour, logTime: hour) == (hour, false))
  }

  @Test func `a delay begins now if no time of its write can be trusted`() {
    let clock = JobClock(earliest: 3 * hour, latest: 5 * hour)
    #expect(clock.start(stamp: 7 * hour, logTime: 7 * hour) == (5 * hour, true))
    #expect(clock.start(stamp: JobClock.unbounded, logTime: hour) == (5 * hour, true))
  }
}
