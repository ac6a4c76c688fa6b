import ClusterProtocol
import GRPCWire
import ReplicaAccess
import ReplicaRunner
import LogAPI
import LogOperations
import NIOCore
import Protobuf
import RPC
import Raft
import Testing

/// The lists of servers that a client gets from WatchServers.
@Suite(.serialized) struct WatchServersTests {
  @Test func `the present list comes at once, and a stopping server ends the stream`() async throws
  {
    let cluster = try await Cluster(1)
    let node = try await cluster.leader()
    var watch = try Watch(node)
    let list = try await watch.next()
    #expect(list.leaderId == "n1")
    #expect(list.servers.map(\.rpcAddr) == [node.member.address])
    node.service?.drain()
    do {
      while true { _ = try await watch.next() }
    } catch RPCError.status(let status) {
      #expect(status.errorInfo()?.reason == "DRAINING")
    }
    try await cluster.stop()
  }

  @Test func `leader and followers report a server that stops, and one that returns`() async throws
  {
    let cluster = try await Cluster()
    let members = cluster.nodes.map(\.member)
    let leader = try await cluster.leader()
    let followers = cluster.nodes.filter { $0.id != leader.id }
    let (gone, other) = (followers[0], followers[1])
    var watches = [try Watch(leader), try Watch(other)]
    for place in watches.indices { try await watches[place].next { $0.unreachable == [] } }
    try await gone.leave()
    for place in watches.indices {
      try await watches[place].next { $0.unreachable == [gone.member.name] }
    }
    try await gone.comeBack(members)
    for place in watches.indices { try await watches[place].next { $0.unreachable == [] } }
    try await cluster.stop()
  }

  @Test func `a client that reads slowly gets only the latest list`() async throws {
    let cluster = try await Cluster()
    let node = cluster.nodes[0]
    // With such a window, the server can send a list only when the client has read the one before.
    var watch = try Watch(node, streamWindow: 16)
    let before = try await watch.next()
    for _ in 0..<100 where node.status.term < before.term + 4 {
      try await cluster.leader().runner?.transferLeadership(within: .seconds(60), by: nil)
    }
    let term = node.status.term
    #expect(term >= before.term + 4)
    var count = 0
    try await watch.next { list in
      count += 1
      return list.term >= term
    }
    // One that the client had received, one that waited to be sent, and the latest.
    #expect(count <= 3)
    try await cluster.stop()
  }
}

/// A client that watches the servers through one of them.
private struct Watch {
  private var lists: ResponseStream.AsyncIterator

  init(_ node: Node, streamWindow: Int = 1 << 20) throws {
    // The deadline ends tests that wait in vain.
    lists = try node.channel(streamWindow: streamWindow).serverStream(
      LogMethod.watchServers.path, WatchServersRequest().serialized(), timeout: .seconds(60)
    ).makeAsyncIterator()
  }

  /// Waits for a list that meets the condition.
  @discardableResult
  mutating func next(
    where isAwaited: (GetServersResponse) -> Bool = { _ in true }
  ) async throws -> GetServersResponse {
    while let message = try await lists.next() {
      let list = try GetServersResponse(serialized: message)
      if isAwaited(list) { return list }
    }
    throw NeverHappened(description: "the stream has ended without an error")
  }
}

extension GetServersResponse {
  fileprivate var unreachable: [String] { servers.filter { !$0.reachable }.map(\.id) }
}
