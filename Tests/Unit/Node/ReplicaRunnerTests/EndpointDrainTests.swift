import ClusterProtocol
import CommitLog
import GRPCWire
import ReplicaAccess
@testable import ReplicaRunner
import Replication
import NIOCore
import NIOPosix
import RPC
import Raft
import Synchronization
import Testing

private final class EndpointSlot: Sendable {
  let endpoint: Mutex<RaftEndpoint?> = .init(nil)

  func drain() {
    let found: RaftEndpoint? = endpoint.withLock { $0 }
    found?.drain()
  }
}

@Suite struct EndpointDrainTests {
  @Test func `a stream that is being admitted during the drain ends, too`() async throws {
    let cluster = try await Cluster()
    let slot = EndpointSlot()
    // The name is asked for after the stream has got its runner, and before it is registered.
    let peerName: @Sendable (ServerConnectionInfo) -> String? = { _ in
      slot.drain()
      return nil
    }
    let endpoint = RaftEndpoint(
      isPeer: { _ in true }, peerName: peerName, permits: { _, _, _ in true })
    slot.endpoint.withLock { $0 = endpoint }
    let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    let server = try await RPCServer.start(
      RPCServerConfiguration(host: "127.0.0.1", port: 0, tls: nil), methods: endpoint.methods,
      group: group)
    let channel = RPCChannel(
      RPCChannelConfiguration(host: "127.0.0.1", port: server.port, tls: nil),
      on: MultiThreadedEventLoopGroup.singleton.next())
    let hello = PeerHello(
      cluster: cluster.cluster, log: cluster.log, from: NodeID(.random()), to: cluster.nodes[0].id)
    for (method, expected) in [(RaftMethod.deliver, "DRAINING"), (.append, "NOT_READY")] {
      endpoint.attach(cluster.nodes[0].runner)
      let (responses, status) = await ResponseCollector.call(
        method.path, on: channel, metadata: hello.metadata, timeout: .seconds(60))
      #expect(responses.isEmpty)
      #expect(status.errorInfo()?.reason == expected)
    }
    slot.endpoint.withLock { $0 = nil }
    await channel.close()
    await server.drain(timeout: .zero)
    try await group.shutdownGracefully()
    try await cluster.stop()
  }
}
