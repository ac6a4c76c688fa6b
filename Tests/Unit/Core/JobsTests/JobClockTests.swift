import Jobs
import Testing

@Suite struct JobClockTests {
  private let hour: UInt64 = 3_600_000_000_000

  @Test func `a start is moved if its stamp was false, or far from the time of its entry`() {
    let (time, far) = (UInt64(1_000), 1_001 + JobClock.tolerance)
    #expect(!JobClock.isMoved(time + 1, stamp: time + 1, logTime: time))
    #expect(JobClock.isMoved(time, stamp: far, logTime: time))
    #expect(JobClock.isMoved(far, stamp: far, logTime: time))
  }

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
