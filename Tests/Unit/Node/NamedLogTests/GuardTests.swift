import ClusterProtocol
import CommitLog
import LogState
import Raft
import TestReplicas
import Testing

@testable import Replication

@Suite struct GuardTests {
  /// The indexed logs "a" and "b" have one record each.
  private func group() throws -> (Group, leader: Int) {
    let group = try Group()
    let leader = try #require(group.leader)
    _ = group.finishUpgrade(leader)
    var settings = LogSettings()
    settings.index = 1
    for name in ["a", "b"] {
      _ = group.changeLog(name, .create(settings, ifNotExists: false))
      group.propose(leader, [1], to: name)
    }
    group.run(milliseconds: 100)
    return (group, leader)
  }

  /// Sends a write whose server has found its ids at offset 0 of each of these logs.
  private func repeatWrite(to logs: [String], _ group: Group, _ node: Int) throws -> NotingCall {
    let (call, batch) = (NotingCall(), AppendBatch { _, _ in })
    for name in logs {
      var verdict = Verdict()
      verdict.log = try #require(group[node].applied.logs[name]).id
      (verdict.end, verdict.finding, verdict.witnesses, verdict.offsets) = (1, .duplicate, [0], [0])
      let check = WriteCheck(verdict)
      var condition = AppendBatch.Condition()
      condition.check = .passUnretained(check)
      withExtendedLifetime(check) {
        batch.add(
          [Record(value: [1])], log: name, isAtomic: logs.count > 1, condition: condition, for: call
        )
      }
    }
    group.carryOut(node, group[node].append(batch, at: group.now))
    group.run(milliseconds: 50)
    return call
  }

  private func refusal(_ call: NotingCall) -> GuardRefusal.Kind? {
    if case .failed(.guarded(let why))? = call.outcomes.first { why.kind } else { nil }
  }

  /// Another leader may have deleted the record, and the write would be lost.
  @Test func `rule 63: a leader that is cut off reports no duplicate`() throws {
    let (group, leader) = try group()
    #expect(try refusal(repeatWrite(to: ["a"], group, leader)) == .duplicate)
    group.cutOff = [leader]
    let call = try repeatWrite(to: ["a"], group, leader)
    group.run(milliseconds: 3_000)
    #expect(call.outcomes.count == 1)
    #expect(refusal(call) == nil, "\(call.outcomes)")
  }

  @Test func `rule 63: a guarded write is refused if its log has lost its index since the search`()
    throws
  {
    let (group, leader) = try group()
    var verdict: Verdict = Verdict()
    verdict.log = try #require(group[leader].applied.logs["a"]).id
    verdict.end = 1
    verdict.guards = [GuardOrigin()]
    var settings: LogSettings = LogSettings()
    settings.index = -1
    group.changeLog("a", .update(settings))
    try #require(group[leader].applied.logs["a"]?.isIndexed == false)
    let (call, batch, check) = (NotingCall(), AppendBatch { _, _ in }, WriteCheck(verdict))
    var condition: AppendBatch.Condition = AppendBatch.Condition()
    condition.check = .passUnretained(check)
    withExtendedLifetime(check) {
      batch.add([Record(value: [1])], log: "a", condition: condition, for: call)
    }
    group.carryOut(leader, group[leader].append(batch, at: group.now))
    group.run(milliseconds: 50)
    #expect(refusal(call) == .notIndexed && group.offsets("a", on: leader) == 0..<1)
  }

  @Test(arguments: ["a", "b"])
  func `rule 63: an atomic write is no duplicate once one of its records is deleted`(_ log: String)
    throws
  {
    let (group, leader) = try group()
    #expect(try refusal(repeatWrite(to: ["a", "b"], group, leader)) == .duplicate)
    _ = group.changeLog(log, .truncate(before: 1))
    #expect(try refusal(repeatWrite(to: ["a", "b"], group, leader)) == .searchAgain)
  }
}
