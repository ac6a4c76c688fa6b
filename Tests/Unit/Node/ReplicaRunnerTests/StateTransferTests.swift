import ClusterProtocol
import LogState
import Maintenance
import Raft
import CommitLog
import NIOPosix
import Replication
import ReplicaRunner
import TLS
import TestSupport
import Testing

@Suite(.serialized) struct StateTransferTests {
  @Test func `a replicated state of several megabytes is transferred completely`() async throws {
    let cluster = try await Cluster(1)
    let node = cluster.nodes[0]
    // A long name is the easiest way to make the state large.
    var member = node.member
    member.name = String(repeating: "name", count: 1 << 20)
    try await node.leave()
    try await node.comeBack([member])

    let identity = LogIdentity(
      clusterID: cluster.cluster, storageID: .random(), logInstanceID: cluster.log)
    var options = CommitLog.Options()
    options.newIdentity = { identity }
    let path = "\(cluster.folder.path)/without-state"
    let log = try LogEngine.ofReplica(path, disk: LinuxDisk(), options: options)
    let authority = try TestCertificates.shared.get().authority().certificate
    let files = try TestCertificates.shared.get().leaf(Node.peerName, usage: .node)
    let tls = try TLSContext.client(
      ca: authority, certificate: files.certificate, key: files.key)
    let questions = PeerClient(tls: tls, on: MultiThreadedEventLoopGroup.singleton.next())
    let peer = PeerAddress(host: "127.0.0.1", port: node.port)
    #expect(try await questions.transferState(log.stateRequest, from: [peer], install: log.install))
    try log.close()

    var settings = Replica<LinuxDisk>.Settings()
    settings.log = options
    let replica = try Replica(
      path, disk: LinuxDisk(), settings: settings, initialMembers: [], isNew: true,
      random: SeededRandom(seed: 1), at: .zero)
    #expect(replica.latest.members == [member])
    try replica.engine.close()
    try await cluster.stop()
  }
}
