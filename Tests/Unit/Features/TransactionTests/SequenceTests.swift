import CommitLog
import Replication
import LogState
import Raft
import TestReplicas
import Testing

@Suite struct SequenceTests {
  private func leader(of group: Group, besides old: Int = 0) throws -> Int {
    group.run(milliseconds: 5_000) {
      group.leader.map { $0 != old && group[$0].applied.featureLevel == FeatureLevel.current }
        ?? false
    }
    return try #require(group.leader)
  }

  /// Sends batches of one record together. Delivers no messages.
  @discardableResult
  private func send(
    _ sequences: [UInt64], of id: UInt64 = 1, as subject: String = "a", to node: Int,
    in group: Group
  ) -> NotingCall {
    let (call, batch) = (NotingCall(as: subject), AppendBatch())
    batch.isSequenced = true
    for sequence in sequences {
      let stamp = ProducerStamp(id: id, epoch: 0, sequence: sequence)
      batch.add(
        [Record(value: [1])], wantsInlineFailure: true, condition: .init(producer: stamp), for: call
      )
    }
    group.carryOut(node, group[node].append(batch, at: group.now))
    group.carryOut(node, group[node].endTurn(at: group.now))
    return call
  }

  private func results(_ call: NotingCall, in group: Group) -> [Result<UInt64, LogFailure>] {
    group.run(milliseconds: 5_000) { !call.outcomes.isEmpty }
    return call.outcomes.map { outcome in
      switch outcome {
      case .appended(let offset, _, _, _): .success(offset)
      case .failed(let failure): .failure(failure)
      }
    }
  }

  @Test func `batches share an entry, and a leader that was just elected knows them`() throws {
    let group = try Group(upgradeDelay: 0)
    let old = try leader(of: group)
    let (others, index) = ((1...3).filter { $0 != old }, group[old].latest.position.index)
    send([0, 1], to: old, in: group)
    #expect(group[old].latest.position.index == index + 1)
    group.deliver { others.allSatisfy { group[$0].latest.sequences.count == 1 } }
    group.cutOff = [old]
    group.run(milliseconds: 5_000) { others.contains { group[$0].core.role == .leader } }
    let new = try #require(others.first { group[$0].core.role == .leader })
    #expect(group[new].applied.sequences.count == 0)
    #expect(
      results(send([0, 1, 2], to: new, in: group), in: group) == [
        .success(0), .success(1), .success(2),
      ])
    #expect(group[new].committedEnd == 3)
  }

  @Test func `a leader without a majority reports no sequence error, and its batches are undone`()
    throws
  {
    let group = try Group(upgradeDelay: 0)
    let old = try leader(of: group)
    group.cutOff = [old]
    let gap = send([3], to: old, in: group)
    group.run(milliseconds: 20)
    send([0], to: old, in: group)
    guard case .failure(.leadershipLost)? = results(gap, in: group).first else {
      Issue.record("the answer is \(gap.outcomes)")
      return
    }
    #expect(group[old].latest.sequences.count == 1)
    let new = try leader(of: group, besides: old)
    group.cutOff = []
    group.run(milliseconds: 1_000)
    #expect(group[old].latest.sequences.count == 0)
    #expect(results(send([0], to: old, in: group), in: group) == [.failure(.noLeader)])
    #expect(group[new].committedEnd == 0)
  }

  @Test func `a full table delays new producers until one has been idle for 15 minutes`() throws {
    let group = try Group(1, upgradeDelay: 0)
    (group.sequenceLimits.producers, group.sequenceLimits.producersOfSubject) = (3, 2)
    group.cutPower(1)
    try group.start(1)
    _ = try leader(of: group)
    func write(_ id: UInt64, _ sequence: UInt64 = 0, as subject: String = "a") -> Result<
      UInt64, LogFailure
    >? {
      results(send([sequence], of: id, as: subject, to: 1, in: group), in: group).first
    }
    func wait(minutes: UInt64, isJump: Bool = false) {
      if !isJump { group.now = group.now + minutes * 60_000_000_000 }
      for clock in group.clocks + group.steadyClocks { clock.now += minutes * 60_000_000_000 }
    }
    #expect([write(1), write(2), write(3, as: "b")] == [.success(0), .success(1), .success(2)])
    wait(minutes: 60, isJump: true)
    #expect(write(4) == .failure(.overloaded(limit: 2)))
    wait(minutes: 14)
    #expect(write(4) == .failure(.overloaded(limit: 2)))
    #expect(write(5, as: "b") == .failure(.overloaded(limit: 3)))
    #expect(write(1, 1) == .success(3))
    wait(minutes: 2)
    #expect(
      [write(4), write(1, 1), write(2, 1)] == [
        .success(4), .success(3), .failure(.producer(.unknown)),
      ])
    #expect(write(3, as: "b") == .success(2))
    wait(minutes: 8 * 24 * 60)
    #expect(write(6, as: "c") == .success(5))
    #expect(group[1].applied.sequences.count == 1)

    // A new leader knows at once who is idle. Neither elections nor the time of day make anybody idle.
    wait(minutes: 20)
    #expect(write(7, as: "c") == .success(6))
    for _ in 0..<20 {
      group.cutPower(1)
      wait(minutes: 60, isJump: true)
      try group.start(1)
      _ = try leader(of: group)
      #expect([write(8, as: "c"), write(7, as: "c")] == [.success(7), .success(6)])
      #expect(write(9, as: "c") == .failure(.overloaded(limit: 2)))
      let end = group[1].committedEnd
      #expect(write(10, end - 8, as: "d") == .success(end))
    }

    // Time without batches counts, too. It is stored only until all producers may be forgotten.
    wait(minutes: 17)
    group.run(milliseconds: 100)
    let end = group[1].applied.position.index
    wait(minutes: 2)
    group.run(milliseconds: 100)
    #expect(group[1].applied.position.index == end)
    group.cutPower(1)
    try group.start(1)
    _ = try leader(of: group)
    #expect(write(9, as: "c") == .success(group[1].committedEnd - 1))
  }
}
