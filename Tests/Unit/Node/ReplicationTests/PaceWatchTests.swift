import Raft
import Testing

@testable import Replication

struct PaceWatchTests {
  private static let nodes = (1...3).map { NodeID(high: 0, low: $0) }
  private let watch = PaceWatch(of: nodes[0], period: 1_000_000_000)

  /// Runs 20 beats a second. Returns the second of the hand-over and the successor's place; times are in milliseconds.
  private func handOver(
    seconds: Range<UInt64> = 0..<30, trip: UInt64 = 1, reach: UInt64 = 1, late: UInt64 = 0,
    apart: UInt64? = nil,
    _ storeTimes: (_ beat: UInt64) -> [UInt64?]
  ) -> [UInt64]? {
    let membership = Membership(voters: Self.nodes, learners: [])
    for beat in seconds.lowerBound * 20..<seconds.upperBound * 20 {
      let now = Instant(nanoseconds: beat * 50_000_000)
      _ = watch.beat(lateness: late * 1_000_000, interval: 50_000_000, at: now)
      if let found = watch.judge(membership, at: now, canLead: { _ in true }) {
        watch.roleChanged()
        return [beat / 20, found.successor.low - 1]
      }
      watch.sent(beat, at: now)
      for case (let node, let time?) in zip(Self.nodes, storeTimes(beat)) {
        watch.stored(through: beat, on: node, at: now + time * 1_000_000)
        guard watch.wantsEchoes, node != Self.nodes[0] else { continue }
        watch.roundTrips.add(Echo(sent: now), from: node, at: now + trip * 1_000_000)
        watch.heard(
          reach: reach * 1_000_000, withoutLeader: (apart ?? reach) * 1_000_000, from: node)
      }
    }
    return nil
  }

  @Test
  func
    `rule 59: a leader with a slow disk hands over to the fastest voter, and later the next time`()
  {
    #expect(handOver { _ in [45, 4, 3] } == [3, 2])
    #expect(handOver(seconds: 10..<30) { _ in [45, 3, 4] } == [16, 1])
  }

  @Test func `rule 59: a slow leader hands over to a follower of version 1.3`() {
    #expect(handOver(apart: 0) { _ in [45, 4, 3] } == [3, 2])
  }

  @Test func `rule 59: a leader with a slow link hands over`() {
    #expect(handOver(trip: 30) { _ in [2, 32, 33] } == [4, 1])
  }

  @Test func `rule 59: a leader stays if all are slow or far, or if it is only busy`() {
    #expect(handOver { _ in [45, 40, 40] } == nil)
    #expect(handOver(seconds: 30..<60, trip: 30, reach: 30) { _ in [2, 32, 32] } == nil)
    #expect(handOver(seconds: 60..<90, trip: 30, late: 15) { _ in [20, 32, 32] } == nil)
    #expect(watch.slowServers.isEmpty)
  }

  @Test
  func `rule 59: a leader stays through short stalls, and if the others need it for a majority`() {
    #expect(handOver { [$0 % 4 == 0 ? 200 : 2, 3, 3] } == nil)
    #expect(handOver(seconds: 30..<60) { _ in [45, 3, nil] } == nil)
  }

  @Test
  func `rule 59: a slow leader stays if its followers reach each other slowly, or not at all`() {
    #expect(handOver(apart: Echo.unreachable / 1_000_000) { _ in [45, 4, 3] } == nil)
    #expect(handOver(seconds: 30..<60, apart: 40) { _ in [45, 4, 3] } == nil)
  }

  @Test func `rule 59: a leader stays while the servers take turns in being slow`() {
    #expect(handOver { beat in (0..<3).map { $0 == (beat / 100 + 1) % 3 ? 45 : 3 } } == nil)
  }

  @Test func `rule 59: a slow follower is named with the cause until it recovers`() {
    #expect(handOver { _ in [2, 3, 45] } == nil)
    #expect(
      watch.slowServers == [
        SlowServer(node: Self.nodes[2], cause: .disk, time: 45_000_000, usual: 3_000_000)
      ])
    #expect(handOver(seconds: 30..<32) { _ in [2, 3, 3] } == nil)
    #expect(watch.slowServers.isEmpty)
  }
}
