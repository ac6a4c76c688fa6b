import Jobs
import Raft
import Replication
import Testing

@Suite struct ClusterTimeTests {
  private let voters = (1...3).map { NodeID(low: $0) }
  private let start = Instant(nanoseconds: 1_000)

  @Test func `the group time is one that a majority of clocks has reached`() {
    var time = ClusterTime()
    time.note(900_000, of: voters[0], voters: voters, at: start)
    #expect(time.time(at: start) == nil, "one of three clocks is no majority")
    time.note(100_000, of: voters[1], voters: voters, at: start)
    #expect(time.time(at: start) == 100_000)
    time.note(101_000, of: voters[2], voters: voters, at: start)
    #expect(time.time(at: start) == 101_000, "only the first clock is further ahead")
    #expect(time.time(at: start + 500) == 101_500)
    time.note(5, of: voters[2], voters: voters, at: start)
    #expect(time.time(at: start) == 100_000, "a clock that is set back does not hold up the others")
  }

  @Test(arguments: [0, 1, 1 << 53, 1 << 63 - 1, 1 << 63, .max] as [UInt64])
  func `the group time never goes back, whatever year the clocks show`(clock: UInt64) {
    var time = ClusterTime()
    for voter in voters { time.note(clock, of: voter, voters: voters, at: start) }
    var last: UInt64 = 0
    for later: UInt64 in [0, 1, 1 << 40, 1 << 62, .max] {
      let now = time.time(at: start + later) ?? 0
      #expect(now >= last)
      last = now
    }
    time.follow(clock, at: start)
    #expect(time.time(at: .never) != nil)
  }

  @Test func `clocks that disagree leave the time uncertain, but never again once it is known`() {
    var time = ClusterTime()
    time.note(100_000, of: voters[0], voters: voters, at: start)
    time.note(900_000, of: voters[1], voters: voters, at: start)
    #expect(time.jobClock(at: start) == JobClock(earliest: 100_000, latest: 900_000))
    time.note(100_000, of: voters[2], voters: voters, at: start)
    #expect(time.jobClock(at: start) == JobClock(earliest: 100_000, latest: 100_000))
    for uncertainty: UInt64 in [0, 5] {
      time.follow(100_000, uncertainty: uncertainty, at: start)
      time.note(100_000, of: voters[0], voters: voters, at: start)
      time.note(900_000, of: voters[1], voters: voters, at: start)
      #expect(time.jobClock(at: start)?.latest == 100_000 + uncertainty)
    }
  }

  @Test func `three different times of five servers leave no time to fall back on`() {
    let five = (1...5).map { NodeID(low: $0) }
    var time = ClusterTime()
    for (voter, minutes) in zip(five, [1, 2, 3, 2, 2] as [UInt64]) {
      time.note(minutes * 60_000_000_000, of: voter, voters: five, at: start)
      if voter == five[2] { #expect(time.jobClock(at: start)?.latest == JobClock.unbounded) }
    }
    #expect(time.jobClock(at: start)?.latest == 120_000_000_000)
  }

  @Test func `only the clocks of voters count`() {
    var time = ClusterTime()
    time.note(900_000, of: NodeID(low: 9), voters: voters, at: start)
    time.note(900_000, of: voters[0], voters: voters, at: start)
    time.note(100_000, of: voters[1], voters: voters, at: start)
    #expect(time.time(at: start) == 100_000)
    time.note(200_000, of: voters[2], voters: [voters[2]], at: start)
    #expect(time.time(at: start) == 200_000, "the other servers are no longer voters")
  }

  @Test func `a follower uses the time that its leader sends`() {
    var time = ClusterTime()
    time.follow(77_000, at: start)
    #expect(time.time(at: start + 1_000) == 78_000)
  }

  @Test func `a new leader ignores clocks that it read before it followed another leader`() {
    var time = ClusterTime()
    time.note(100_000, of: voters[0], voters: voters, at: start)
    time.note(900_000, of: voters[1], voters: voters, at: start)
    time.follow(100_000, at: start)
    // The other clock has been corrected since, and now this server's own clock is wrong.
    time.note(800_000, of: voters[0], voters: voters, at: start)
    time.note(100_000, of: voters[2], voters: voters, at: start)
    #expect(time.time(at: start) == 100_000)
  }

  @Test func `while a server is absent, a clock that is behind does not set the time back`() {
    var time = ClusterTime()
    time.follow(100_000, at: start)
    time.note(5, of: voters[0], voters: voters, at: start)
    time.note(100_000, of: voters[1], voters: voters, at: start)
    #expect(time.time(at: start) == 100_000)
    time.note(90_000, of: voters[2], voters: voters, at: start)
    #expect(time.time(at: start) == 90_000, "two of three clocks are behind")
  }
}
