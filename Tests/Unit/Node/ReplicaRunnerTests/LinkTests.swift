import ReplicaAccess
import Raft
import CommitLog
import ReplicaRunner
import Testing

/// What a server reports about its connections to the others.
@Suite(.serialized) struct LinkTests {
  @Test func `a server that keeps rejecting connections is reported once, and is not reachable`()
    async throws
  {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let other = try #require(cluster.nodes.first { $0.id != leader.id })
    try await other.leave()
    try await other.comeBackWiped()
    _ = leader.notices()
    var told: [String] = []
    var refusals: [String] {
      told.filter { $0.contains("a server with a new data folder must be removed") }
    }
    // The first connections count as open until their rejections arrive.
    for _ in 0..<6_000 where refusals.isEmpty || leader.status.reachable.contains(other.id) {
      try await Task.sleep(for: .milliseconds(10))
      for case .linkLost(other.id, let reason) in leader.notices() { told.append(reason) }
    }
    var wasReachable = 0
    for round in 0..<300 {
      try await Task.sleep(for: .milliseconds(10))
      for case .linkLost(other.id, let reason) in leader.notices() { told.append(reason) }
      if round > 100, leader.status.reachable.contains(other.id) { wasReachable += 1 }
    }
    // One for the connection for heartbeats, and one for that for entries.
    #expect((1...2).contains(refusals.count), "\(told)")
    #expect(wasReachable == 0)
    try await cluster.stop()
  }

  @Test func `a follower stays reachable under load`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let runner = try #require(leader.runner)
    let others = Set(cluster.nodes.map(\.id)).subtracting([leader.id])
    _ = try await eventually("the followers have not become reachable") {
      leader.status.reachable == others ? true : nil
    }
    let seen = await withTaskGroup { group in
      for _ in 0..<4 {
        group.addTask {
          var seen: Set<Set<NodeID>> = []
          for _ in 0..<200 {
            _ = await runner.append([Record(value: [7])])
            seen.insert(runner.status.reachable)
            _ = await runner.linearizableEnd()
            seen.insert(runner.status.reachable)
          }
          return seen
        }
      }
      return await group.reduce(into: Set<Set<NodeID>>()) { $0.formUnion($1) }
    }
    #expect(seen == [others])
    try await cluster.stop()
  }
}
