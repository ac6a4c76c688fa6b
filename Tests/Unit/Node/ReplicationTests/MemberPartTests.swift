import ClusterProtocol
import CommitLog
import Raft
import TestReplicas
import Testing

@testable import Replication

@Suite struct MemberPartTests: PartSuite {
  @Test func `learners are promoted toward an odd number of voters, up to the limit`() {
    func next(voters: UInt64, learners: UInt64) -> NodeID? {
      var promotion = Promotion(ReplicaSettings())
      let all = members(voters: voters, learners: learners)
      expect(promotion.next(of: all, at: ms(0)) { _ in true }, nil)
      return promotion.next(of: all, at: ms(30_000)) { _ in true }
    }
    expect(next(voters: 3, learners: 1), nil)
    expect(next(voters: 3, learners: 2), node(4))
    expect(next(voters: 4, learners: 1), node(5))
    expect(next(voters: 5, learners: 2), nil)
  }

  @Test func `a learner that falls behind waits the whole delay again`() {
    var promotion = Promotion(ReplicaSettings())
    let promoted = [0, 10, 20, 49, 50].map { (second: UInt64) in
      promotion.next(of: members(voters: 2, learners: 1), at: ms(1_000 * second)) { _ in
        second != 10
      }
    }
    expect(promoted, [nil, nil, nil, nil, node(3)])
  }

  @Test func `an upgrade needs every member for the whole delay`() {
    var upgrade = Upgrade(of: node(1), ReplicaSettings())
    upgrade.heard(level: 2, from: node(2))
    upgrade.heard(level: 3, from: node(3))
    expect(upgrade.commonLevel(of: members(voters: 3)) { _ in true }, 2)
    expect(upgrade.commonLevel(of: members(voters: 3)) { $0 != node(3) }, 0)
    upgrade.disconnected(node(3))
    expect(upgrade.commonLevel(of: members(voters: 3)) { _ in true }, 0)
    let due = [0, 1, 2, 11, 12].map { (minute: UInt64) in
      upgrade.isDue(from: 1, to: minute == 1 ? 0 : 2, at: ms(60_000 * minute))
    }
    expect(due, [false, false, false, false, true])
  }

  @Test func `an incomplete follower has not caught up, and is no successor`() throws {
    let (group, leader) = try Group.withLogs(3)
    let core = group[leader].core
    let others = core.followers.map(\.node)
    for incomplete in others {
      for node in others {
        let fitness = Fitness().with(.incomplete, if: node == incomplete)
        _ = core.handle(.reported(fitness, by: node), at: group.now)
      }
      let complete = others.filter { $0 != incomplete }
      expect(others.filter(core.hasCaughtUp), complete)
      expect(core.successor, complete.first)
    }
  }

  @Test func `a server without a leader asks the others, and reports each change once`() {
    var search = LeaderSearch(of: node(1), electionTimeout: 1_000_000)
    let all = members(voters: 2)
    expect(
      [ms(0), ms(5), ms(9)].map { search.search(among: all, at: $0) },
      [nil, .askForLeader([all[1]]), nil])
    expect(search.heard(nil, members: all), .leaderAbsence(.writesStopped, before: nil))
    expect(search.heard(all.led(by: node(1)), members: all), nil)
    expect(search.end(), .leaderAbsence(nil, before: .writesStopped))
    expect(search.heard(all.led(by: node(2)), members: all), nil)
  }

  @Test func `only a refused port or a new incarnation proves that a process has ended`() {
    var watch = ProcessWatch()
    let events: [LinkEvent] = [
      .refused, .opened(1), .refused, .opened(2), .closed(1), .closed(2), .refused,
    ]
    expect(
      events.map { watch.note($0, of: node(2)) },
      [.hasNoStreams, .hasStreams, .hasStreams, .ended, .hasStreams, .hasNoStreams, .ended])
  }

  @Test func `the time of an only voter continues when a second one is added`() {
    var settings = ReplicaSettings()
    settings.log.clock = { 7 }
    settings.wallClock = { 1 << 60 }
    let (one, two) = ([node(1)], [node(1), node(2)])
    let clock = ReplicaClock(of: node(1), voters: one, settings)
    clock.note(1 << 60, of: node(2), voters: one, at: .zero)
    expect([one, two].map { clock.time(at: .zero, voters: $0) }, [7, nil])
    clock.votersChanged(to: two, at: .zero)
    expect(clock.time(at: ms(1), voters: two), 1_000_007)
  }
}
