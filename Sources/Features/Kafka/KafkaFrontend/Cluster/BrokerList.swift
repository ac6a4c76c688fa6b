import ClusterProtocol
import ReplicaAccess
import KafkaWire
import NIOCore
import Raft
import TLS

/// The cluster as Kafka's clients see it. Every member is a replica of every partition.
struct BrokerList: Sendable {
  /// For this many nanoseconds after an election, all members are listed. librdkafka loses a second if the answer that names
  /// the new leader also drops the old one.
  private static let afterElection: UInt64 = 3_000_000_000

  /// The members that clients can use. As in Kafka, those that are down are left out.
  private(set) var brokers: [KafkaMetadataResponse.Broker] = []
  /// The members that are left out because they are down.
  private(set) var fenced: [KafkaMetadataResponse.Broker] = []
  /// Nil if no leader is known, or it has no Kafka address.
  private(set) var leader: KafkaMetadataResponse.Broker?
  /// That of `leader`; 0 without one. A client that gets a later term's epoch with this leader may ignore the next one.
  private(set) var term: UInt64 = 0
  private var replicas: [Int32] = []
  private var online: [Int32] = []
  private var offline: [Int32] = []

  /// - Parameter advertised: this server's address, which may be newer than the replicated one.
  /// - Parameter external: the names by which the client knows the servers, if it is outside their network.
  init(
    _ status: RaftStatus, own: NodeID, advertised: (host: String, port: Int),
    external: ExternalHosts?
  ) {
    let now = Instant(nanoseconds: NIODeadline.now().uptimeNanoseconds)
    // A server that is cut off must not make its clients forget the others.
    let listsAll: Bool =
      status.leader == nil || status.isCutOffFromLeader
      || now.since(status.termBegan) < Self.afterElection
    for member in status.members where member.brokerNumber > 0 {
      let number = Int32(clamping: member.brokerNumber)
      let isUp =
        member.id == own || member.id == status.leader
        || status.reachable.contains(member.id) && !status.sick.contains(member.id)
      replicas.append(number)
      if isUp { online.append(number) } else { offline.append(number) }
      guard let (host, port) = member.id == own ? advertised : Self.split(member.kafkaAddress)
      else { continue }
      let name: String = external?.host(of: member.name) ?? host
      let broker = KafkaMetadataResponse.Broker {
        ($0.nodeId, $0.host, $0.port) = (number, name, Int32(clamping: port))
      }
      if isUp || listsAll { brokers.append(broker) } else { fenced.append(broker) }
      if member.id == status.leader { (leader, term) = (broker, status.term) }
    }
  }

  /// - Parameter leaderEpochs: one for each partition.
  func partitions(leaderEpochs: [Int32]) -> [KafkaMetadataResponse.Partition] {
    leaderEpochs.enumerated().map { index, epoch in
      KafkaMetadataResponse.Partition {
        ($0.errorCode, $0.partitionIndex) = (
          leader == nil ? .leaderNotAvailable : .none, Int32(index)
        )
        ($0.leaderId, $0.leaderEpoch) = (leader?.nodeId ?? -1, epoch)
        ($0.replicaNodes, $0.isrNodes, $0.offlineReplicas) = (replicas, online, offline)
      }
    }
  }

  /// Kafka's hosts have no brackets around an IPv6 address.
  private static func split(_ address: String) -> (host: String, port: Int)? {
    guard let colon = address.lastIndex(of: ":"), let port = Int(address[colon...].dropFirst())
    else { return nil }
    return (address[..<colon].filter { $0 != "[" && $0 != "]" }, port)
  }
}
