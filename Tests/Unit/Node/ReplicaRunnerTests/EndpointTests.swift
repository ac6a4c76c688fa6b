import ClusterProtocol
import ReplicaAccess
import Raft
import CommitLog
import GRPCWire
import NIOCore
import NIOPosix
import Protobuf
import RPC
import Replication
@testable import ReplicaRunner
import TLS
import TestSupport
import Testing

/// Which callers and messages raft.v1 accepts.
@Suite(.serialized) struct EndpointTests {
  private static let heartbeat = PeerMessage(
    .heartbeat(Heartbeat(term: 1, commit: 0, round: 1)), frames: []
  ).serialized()

  /// Sends one message on a new connection. Returns the status with which the server ends the call.
  private func send(
    _ message: [UInt8] = heartbeat, to node: Node, as name: String = Node.peerName,
    metadata: [(String, String)]
  ) async throws -> Status {
    let files = try TestCertificates.shared.get().leaf(name, usage: .node)
    let tls = try TLSContext.client(
      ca: TestCertificates.shared.get().authority().certificate, certificate: files.certificate,
      key: files.key)
    let channel = RPCChannel(
      RPCChannelConfiguration(host: "127.0.0.1", port: node.port, tls: tls),
      on: MultiThreadedEventLoopGroup.singleton.next())
    do {
      _ = try await channel.unary(
        RaftMethod.deliver.path, message, metadata: metadata, timeout: .seconds(60))
    } catch RPCError.status(let status) {
      await channel.close()
      return status
    }
    await channel.close()
    return .ok
  }

  @Test func `only servers of the same cluster and log that address this server are accepted`()
    async throws
  {
    let cluster = try await Cluster()
    let node = cluster.nodes[0]
    let good = PeerHello(
      cluster: cluster.cluster, log: cluster.log, from: cluster.nodes[1].id, to: node.id)
    #expect(try await send(to: node, metadata: good.metadata) == .ok)

    let nonMember = try await send(to: node, as: "root", metadata: good.metadata)
    #expect(nonMember.code == .permissionDenied)
    #expect(nonMember.errorInfo()?.reason == "ACL_DENIED")

    #expect(try await send(to: node, metadata: []).code == .invalidArgument)

    var other = good
    other.cluster = .random()
    #expect(
      try await send(to: node, metadata: other.metadata).errorInfo()?.reason == "CLUSTER_MISMATCH")
    other = good
    other.log = .random()
    #expect(
      try await send(to: node, metadata: other.metadata).errorInfo()?.reason == "LOG_MISMATCH")
    other = good
    other.to = NodeID(.random())
    #expect(
      try await send(to: node, metadata: other.metadata).errorInfo()?.reason == "NODE_MISMATCH")
    other = good
    other.from = node.id
    #expect(
      try await send(to: node, metadata: other.metadata).errorInfo()?.reason == "DUPLICATE_NODE")
    other = good
    other.featureLevel = FeatureLevel.floor - 1
    #expect(
      try await send(to: node, metadata: other.metadata).errorInfo()?.reason == "FEATURE_LEVEL")
    other.featureLevel = FeatureLevel.floor
    #expect(try await send(to: node, metadata: other.metadata) == .ok)
    // A new leader does not know yet which feature levels the others support.
    for _ in 0..<100 where node.runner?.status.featureLevel != FeatureLevel.current {
      _ = try await cluster.leader().runner?.request(.finishUpgrade, by: nil)
      await node.runner?.wait(within: .milliseconds(100)) {
        $0.featureLevel == FeatureLevel.current
      }
    }
    #expect(
      try await send(to: node, metadata: other.metadata).errorInfo()?.reason == "FEATURE_LEVEL")
    #expect(try await send(to: node, metadata: good.metadata) == .ok)
    // Versions without feature levels cannot parse the receiver's id, and reject the call.
    let receiver = good.metadata.first { $0.0 == "distlog-to" }
    #expect(receiver.flatMap { UniqueID($0.1) } == nil)
    try await cluster.stop()
  }

  @Test func `an invalid message ends its stream, and the cluster continues`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let hello = PeerHello(
      cluster: cluster.cluster, log: cluster.log, from: NodeID(.random()), to: leader.id)
    var unknown = PeerMessage()
    unknown.kind = 99
    var large = PeerMessage()
    large.kind = PeerMessage.Kind.append.rawValue
    large.index = .max
    for bytes in [[0xFF], unknown.serialized(), large.serialized()] as [[UInt8]] {
      let status = try await send(bytes, to: leader, metadata: hello.metadata)
      #expect(status.code == .invalidArgument, "\(status)")
    }
    // Invalid frames are dropped, as if they had not arrived.
    var append = PeerMessage(
      .append(AppendRequest(term: 1, session: 1, previous: .start, commit: 0)), frames: [])
    append.frames = [1, 2, 3]
    #expect(try await send(append.serialized(), to: leader, metadata: hello.metadata) == .ok)
    #expect(try await leader.append("still here") == 0)
    try await cluster.stop()
  }

  @Test func `a non-member can neither depose the leader nor raise the term`() async throws {
    let cluster = try await Cluster()
    let leader = try await cluster.leader()
    let term = leader.status.term
    let nonMember = NodeID(.random())
    for node in cluster.nodes {
      let hello = PeerHello(
        cluster: cluster.cluster, log: cluster.log, from: nonMember, to: node.id)
      for claimed in [term, term + 1, 1 << 62 - 2] as [UInt64] {
        let messages: [Message] = [
          .heartbeat(Heartbeat(term: claimed, commit: 0, round: 1)),
          .append(AppendRequest(term: claimed, session: 1, previous: .start, commit: 0)),
          .vote(
            VoteRequest(
              term: claimed, last: LogPosition(term: claimed, index: 99), isTransfer: true)),
        ]
        for message in messages {
          let bytes = PeerMessage(message, frames: []).serialized()
          #expect(try await send(bytes, to: node, metadata: hello.metadata) == .ok)
        }
      }
    }
    #expect(try await leader.append("still here") == 0)
    try await cluster.settle()
    #expect(cluster.nodes.allSatisfy { $0.status.term == term && $0.status.leader == leader.id })
    for node in cluster.nodes {
      let told = node.notices().compactMap { notice -> MessageRejection? in
        guard case .refused(nonMember, let refusal) = notice else { return nil }
        return refusal
      }
      #expect(told == [.nonMember, .termTooFarAhead], "each reason is reported once")
    }
    try await cluster.stop()
  }
}
