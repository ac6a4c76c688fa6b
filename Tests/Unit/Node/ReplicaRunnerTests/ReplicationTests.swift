import ReplicaAccess
import Raft
import CommitLog
import Replication
import NIOCore
import ReplicaRunner
import TestReplicas
import Testing

@Suite(.serialized) struct ReplicationTests {
  @Test func `damage that retention finds is repaired, and retention continues`() async throws {
    let cluster = try await Cluster(segmentBytes: 64 << 10)
    let leader = try await cluster.leader()
    for _ in 0..<20 { _ = try await leader.append(String(repeating: "x", count: 10_000)) }
    try await cluster.settle()
    let follower = try #require(cluster.nodes.first { $0.id != leader.id })
    let runner = try #require(follower.runner)
    let store = try #require(runner.log.segmentFiles.first).path
    // A byte in the header of the first frame.
    let file = try LinuxDisk().open(store)
    let byte = try file.readBytes(1, at: 100)[0]
    try file.write([~byte], at: 100)
    #expect(await follower.runner?.applyLogStart() == nil)
    _ = try await eventually("the damage was not repaired") {
      follower.notices().first { if case .repaired(store, .repaired) = $0 { true } else { false } }
    }
    #expect(await follower.runner?.applyLogStart() == nil)
    let folder = String(store.prefix(through: store.lastIndex(of: "/") ?? store.startIndex))
    #expect(try LinuxDisk().names(in: folder).contains { $0.hasSuffix(".checkpoint") })
    try await cluster.stop()
  }

  @Test func `a damaged segment is deleted when the cluster removes its entries`() async throws {
    let cluster = try await Cluster(segmentBytes: 64 << 10)
    let leader = try await cluster.leader()
    for _ in 0..<20 { _ = try await leader.append(String(repeating: "x", count: 10_000)) }
    try await cluster.settle()
    let follower = try #require(cluster.nodes.first { $0.id != leader.id })
    let log = try #require(follower.runner).log
    let store = try #require(log.segmentFiles.first).path
    let file = try LinuxDisk().open(store)
    try file.write([~(try file.readBytes(1, at: 100)[0])], at: 100)
    #expect(await leader.runner?.truncate(before: 15, by: nil) == .done)
    try await cluster.settle()
    for node in cluster.nodes where node.id != follower.id {
      #expect(await node.runner?.applyLogStart() == nil)
    }
    #expect(await follower.runner?.applyLogStart() == nil)
    // The segment was repaired, or its entries were removed from the cluster first.
    _ = try await eventually("the damage was neither repaired nor removed") {
      follower.notices().first { if case .repaired(store, _) = $0 { true } else { false } }
    }
    #expect(await follower.runner?.applyLogStart() == nil)
    #expect(!log.segmentFiles.map(\.path).contains(store))
    #expect(log.offsets.lowerBound == 15)
    try await cluster.stop()
  }

  private func record(_ text: String) -> Record { Record(value: Array(text.utf8)) }

  @Test func `three servers have the same records in the same order`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let runner = try #require(leader.runner)
    var offsets: Set<UInt64> = []
    await withTaskGroup(of: AppendOutcome.self) { group in
      for number in 0..<500 {
        group.addTask { await runner.append([Record(value: Array("r\(number)".utf8))]) }
      }
      for await outcome in group {
        guard case .appended(let offset, 1, _, false) = outcome else {
          Issue.record("\(outcome)")
          continue
        }
        offsets.insert(offset)
      }
    }
    #expect(offsets == Set(0..<500))
    try await cluster.settle()
    try await cluster.stop()
    let logs = try cluster.nodes.map { try $0.records() }
    #expect(logs[0].count == 500)
    #expect(logs[0] == logs[1] && logs[1] == logs[2])
  }

  @Test func `when the leader stops another one takes over, and the old one catches up later`()
    async throws
  {
    let cluster = try await Cluster()
    let members = cluster.nodes.map(\.member)
    let first = try await cluster.leader()
    for number in 0..<20 as Range<UInt64> {
      #expect(try await first.append("before \(number)") == number)
    }
    try await first.leave()
    let second = try await cluster.leader()
    #expect(second.id != first.id)
    for number in 20..<40 as Range<UInt64> {
      #expect(try await second.append("after \(number)") == number)
    }
    try await first.comeBack(members)
    _ = try await cluster.leader()
    try await cluster.settle()
    try await cluster.stop()
    let logs = try cluster.nodes.map { try $0.records() }
    #expect(logs[0].count == 40)
    #expect(logs[0] == logs[1] && logs[1] == logs[2])
  }

  @Test func `followers pass on writes to the leader, and reads on them are linearizable`()
    async throws
  {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let follower = try #require(cluster.nodes.first { $0.id != leader.id })
    let outcome = await follower.runner?.append([record("0")])
    let term = leader.status.term
    #expect(outcome == .appended(offset: 0, count: 1, term: term, isDuplicate: false))
    for number in 1...10 {
      _ = await leader.runner?.append([record("\(number)")])
      let end = await follower.runner?.linearizableEnd()
      #expect(try #require(end ?? nil) >= UInt64(number))
    }
    try await cluster.stop()
  }

  @Test func `an entry of 12 MiB is replicated`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let large = Record(value: [UInt8](repeating: 7, count: 3 << 20))
    #expect(try await leader.append([large, large, large, large]) == 0)
    try await cluster.settle()
    try await cluster.stop()
    for node in cluster.nodes {
      #expect(try node.records().map(\.count) == [3 << 20, 3 << 20, 3 << 20, 3 << 20])
    }
  }

  @Test func `leadership moves to the requested server`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let follower = try #require(cluster.nodes.first { $0.id != leader.id })
    _ = await leader.runner?.append([record("one")])
    await leader.runner?.transferLeadership(to: follower.id, within: .seconds(60), by: nil)
    let next = try await eventually("the follower has not become the leader") {
      follower.status.role == .leader ? follower : nil
    }
    #expect(try await next.append("two") == 1)
    try await cluster.stop()
  }
}
