import ClusterProtocol
import GRPCWire
import ReplicaAccess
import LogAPI
import Protobuf
import RPC
import Raft
import ReplicaRunner
import TestSupport
import Testing

/// log.v1 on a replicated log, as clients see it.
@Suite(.serialized) struct LogOverRaftTests {
  private func call<Request: ProtobufMessage, Response: ProtobufMessage>(
    _ method: LogMethod, _ request: Request, on node: Node, _ metadata: [(String, String)] = []
  ) async throws -> Response {
    let channel = try node.channel()
    let answer = try await channel.unary(
      method.path, request.serialized(), metadata: metadata, timeout: .seconds(20))
    await channel.close()
    return try Response(serialized: answer)
  }

  private func request(_ values: [String]) -> ProduceRequest {
    var request = ProduceRequest()
    request.records = values.map { value in
      var record = Record()
      record.value = Array(value.utf8)
      return record
    }
    return request
  }

  private func produce(_ values: [String], on node: Node) async throws -> ProduceResponse {
    try await call(.produce, request(values), on: node)
  }

  private func consume(_ offset: UInt64, on node: Node) async throws -> ConsumeResponse {
    var request = ConsumeRequest()
    request.offset = offset
    request.waitMs = 10_000
    return try await call(.consume, request, on: node)
  }

  @Test func `acknowledged records can be read from every server`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let first = try await produce(["a", "b"], on: leader)
    #expect((first.offset, first.lastOffset) == (0, 1))
    #expect(first.durability == .quorumSynced)
    #expect(first.term == leader.status.term)
    let second = try await produce(["c"], on: leader)
    #expect(second.offset == 2)
    for node in cluster.nodes {
      for (offset, value) in ["a", "b", "c"].enumerated() {
        let answer = try await consume(UInt64(offset), on: node)
        #expect(answer.record?.value == Array(value.utf8))
        #expect(answer.record?.term == first.term)
      }
    }
    try await cluster.stop()
  }

  @Test func `a follower passes on records to the leader, in order`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    for node in cluster.nodes where node.id != leader.id {
      for _ in 0..<3 {
        let end = leader.status.committedEnd
        let answer = try await produce(["a", "b"], on: node)
        #expect((answer.offset, answer.lastOffset) == (end, end + 1))
        #expect(answer.term == leader.status.term)
        #expect(answer.timestampUnixNano > 0)
      }
    }
    try await cluster.stop()
  }

  @Test func `a follower that must not pass on a record names the leader`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let follower = try #require(cluster.nodes.first { $0.id != leader.id })
    do {
      let _: ProduceResponse = try await call(
        .produce, request(["no"]), on: follower, [("distlog-forward", "never")])
      Issue.record("a follower accepted a record")
    } catch RPCError.status(let status) {
      #expect(status.code == .unavailable)
      let info = try #require(status.errorInfo())
      #expect(info.reason == "NOT_LEADER")
      #expect(info.metadata["leader_id"] == leader.member.name)
      #expect(info.metadata["leader_addr"] == leader.member.address)
      #expect(info.metadata["term"] == "\(leader.status.term)")
    }
    try await cluster.stop()
  }

  @Test func `without a majority there is no leader, and clients are told so`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    for node in cluster.nodes where node.id != leader.id { try await node.leave() }
    // The record is in the log when the leader steps down, so its outcome is unknown.
    do {
      _ = try await produce(["lost?"], on: leader)
      Issue.record("a record was acknowledged without a majority")
    } catch RPCError.status(let status) {
      #expect(["OUTCOME_UNKNOWN", "NO_LEADER"].contains(status.errorInfo()?.reason))
    }
    _ = try await eventually("the leader has not stepped down") {
      leader.status.role == .leader ? nil : true
    }
    do {
      _ = try await produce(["no"], on: leader)
      Issue.record("a record was acknowledged without a majority")
    } catch RPCError.status(let status) {
      #expect(status.code == .unavailable)
      #expect(status.errorInfo()?.reason == "NO_LEADER")
      #expect(status.retryDelay() != nil)
    }
    try await cluster.stop()
  }

  @Test func `GetServers lists all servers, whichever server is asked`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    _ = try await produce(["one"], on: leader)
    for node in cluster.nodes {
      let answer: GetServersResponse = try await call(
        .getServers, GetServersRequest(), on: node)
      #expect(answer.leaderId == leader.member.name)
      #expect(answer.term == leader.status.term)
      #expect(answer.clusterId == "\(cluster.cluster)")
      #expect(answer.servers.map(\.id) == ["n1", "n2", "n3"])
      #expect(answer.servers.map(\.rpcAddr) == cluster.nodes.map(\.member.address))
      #expect(answer.servers.filter(\.isLeader).map(\.id) == [leader.member.name])
      #expect(answer.servers.allSatisfy { $0.role == .voter })
    }
    try await cluster.stop()
  }

  @Test func `a stream of produce requests is answered in order`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let channel = try leader.channel()
    let requests = (0..<300).map { request(["s\($0)"]).serialized() }
    let (answers, status) = await ResponseCollector.call(LogMethod.produceStream.path, on: channel)
    { call in
      for message in requests { message.withUnsafeBytes { call.send($0) } }
      call.halfClose()
    }
    #expect(status.code == .ok)
    var next: UInt64 = 0
    for answer in answers {
      let response = try ProduceResponse(serialized: answer)
      #expect(response.offset == next)
      next += 1
    }
    #expect(next == 300)
    await channel.close()
    try await cluster.settle()
    try await cluster.stop()
    let logs = try cluster.nodes.map { try $0.records() }
    #expect(logs[0].count == 300)
    #expect(logs[0] == logs[1] && logs[1] == logs[2])
  }
}
