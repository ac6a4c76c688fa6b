import CommitLog
import Testing

@Suite struct SteadyClockTests {
  private static let second: UInt64 = 1_000_000_000
  private let clock = SteadyClock(start: .init(wall: 1_000 * second, elapsed: 50 * second))

  /// The clock's time, in seconds, when the wall clock shows `wall` and the machine has run for
  /// `elapsed`.
  private func time(wall: UInt64, elapsed: UInt64) -> UInt64 {
    clock.time(at: .init(wall: wall * Self.second, elapsed: elapsed * Self.second)) / Self.second
  }

  @Test func `the clock does not follow a wall clock that jumps ahead, only one that is set back`()
  {
    #expect(time(wall: 1_000, elapsed: 50) == 1_000)
    #expect(time(wall: 1_010, elapsed: 60) == 1_010)
    // The wall clock is a year ahead for a while.
    #expect(time(wall: 31_537_020, elapsed: 70) == 1_020)
    #expect(time(wall: 1_030, elapsed: 80) == 1_030)
    // It is set back by ten minutes, and is right again later.
    #expect(time(wall: 440, elapsed: 90) == 440)
    #expect(time(wall: 1_050, elapsed: 100) == 1_050)
  }

  @Test func `the clock of this process does not go back`() {
    let first = SteadyClock.now()
    #expect(first > 1_700_000_000 * Self.second)
    #expect(SteadyClock.now() >= first)
  }
}
