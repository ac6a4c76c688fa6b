import ClusterProtocol
import LogState
import TestReplicas
import Testing

@testable import GroupCoordinator

/// Which partitions move when members leave some out, restart, or change their protocol.
extension KafkaReconciliationTests {
  @Test func `a member that leaves out some of its partitions releases them with the others`() {
    beat("a")
    beat("a", owning: [1, 3])
    for id in ["b", "a"] { beat(id) }
    #expect(shares == ["a": [1, 2], "b": []])
    #expect(beat("a", owning: [1, 3]) == nil && beat("b") == nil && shares["b"] == [])
    #expect(beat("a", owning: [1]) == nil && beat("b") == nil && shares["b"] == [3, 4])
  }

  /// It may be stuck in its callback for them, and commit from there.
  @Test func `a member that never takes its surplus is removed, and can commit nothing`() {
    beat("a")
    beat("a", owning: [1, 2])
    for id in ["b", "a", "b"] { beat(id) }
    #expect(shares == ["a": [1, 2, 3, 4], "b": []])
    let last: Int32? = epochs["a"]
    cluster.run(milliseconds: 2_500)
    #expect(beat("a") == .unknownMember && commit("a", last) == .failed(.unknownMember))
    #expect(beat("b") == nil && shares["b"] == [1, 2, 3, 4])
  }

  @Test func `a member that gets no answers is removed if it holds another's partitions`() {
    settle("a", "b")
    let last: Int32? = epochs["a"]
    beat("b", epoch: -1)
    cluster.run(milliseconds: 100)
    for id in ["a", "c"] { beat(id) }
    for _ in 0..<4 {
      #expect(beat("a", epoch: last) == nil && beat("c") == nil && shares["c"] == [])
      cluster.run(milliseconds: 600)
    }
    #expect(beat("a", epoch: last) == .unknownMember)
    #expect(beat("c") == nil && shares["c"] == [1, 2, 3, 4])
  }

  @Test func `the heartbeat interval is the same while partitions move`() {
    settle("a")
    var join = KafkaHeartbeat()
    (join.topics, join.newMember.sessionMs) = (["t"], 45_000)
    let answer = send(
      .init("g", subject: "s", as: .init("b", generation: 0), .consumerHeartbeat(join)))
    #expect(answer == .share(KafkaShare(epoch: 2, partitions: [], intervalMs: 5_000)))
  }

  @Test(arguments: KafkaAssignor.allCases, [false, true])
  func `a member keeps its partitions when the other restarts`(
    assignor: KafkaAssignor, takesAllMeanwhile: Bool
  ) {
    for id in ["0", "1"] { beat(id, with: { $0.assignor = assignor.rawValue }) }
    settle("0", "1")
    for number in 2...3 {
      let (leaver, other, next) = ("\(number - 2)", "\(number - 1)", "\(number)")
      let kept: [UInt64]? = shares[other]
      beat(leaver, epoch: -1)
      cluster.run(milliseconds: 100)
      if takesAllMeanwhile { settle(other) }
      beat(next, with: { $0.assignor = assignor.rawValue })
      settle(other, next)
      #expect(shares[other] == kept && shares[next]?.count == 2)
    }
  }

  @Test func `a member keeps its partitions when the other's successor joins first`() {
    settle("a", "b")
    let kept: [UInt64]? = shares["b"]
    for id in ["c", "d"] { beat(id) }
    for id in ["a", "d"] { beat(id, epoch: -1) }
    cluster.run(milliseconds: 100)
    settle("b", "c")
    #expect(shares["b"] == kept && shares["c"]?.count == 2)
  }

  @Test func `a static member changes its protocol and goes back, and no partition moves`() {
    joinClassic("c", instance: "c")
    joinClassic("d", instance: "d")
    joinClassic("c", instance: "c")
    #expect(sync("c", 2, ["c": [2], "d": [1, 3, 4]]) == .assigned(assignment([2])))
    func isUndisturbed(_ id: String) -> Bool {
      cluster.run(milliseconds: 100)
      return send(.init("g", subject: "s", as: .init(id, generation: 2), .heartbeat)) == .done
        && sync(id, 2) == .assigned(assignment([1, 3, 4])) && commit(id, 2) == .each([nil])
    }
    beat("a", instance: "c", with: { $0.assignor = "range" })
    #expect(shares["a"] == [2] && isUndisturbed("d") && group?.protocolName == "range")
    beat("a", epoch: -2, instance: "c")
    joinClassic("e", instance: "c")
    #expect(sync("e", group?.generation) == .assigned(assignment([2])) && isUndisturbed("d"))
    #expect(group?.serverAssigns == false && group?.phase == .stable && group?.leader == "e")
    let resumed = KafkaGeneration(
      number: 2, protocolName: "cooperative-sticky", leader: "e", member: "f", members: [])
    #expect(joinClassic("f", instance: "d") == .joined(resumed) && isUndisturbed("f"))
  }

  @Test func `going back before the first sync leaves a classic member an encoded assignment`() {
    joinClassic("c", topics: ["missing"])
    beat("a", instance: "i")
    beat("a", epoch: -2, instance: "i")
    joinClassic("e", instance: "i")
    #expect(group?.serverAssigns == false && group?.phase == .stable)
    #expect(sync("c", 1) == .assigned(assignment([])))
  }

  @Test func `going back needs a rebalance if a topic has just been created`() {
    beat("a", instance: "i", topics: ["later", "t"])
    create("later", partitions: 1)
    joinClassic("c", topics: ["later", "t"], instance: "i")
    #expect(group?.serverAssigns == false && group?.phase == .joining)
  }
}
