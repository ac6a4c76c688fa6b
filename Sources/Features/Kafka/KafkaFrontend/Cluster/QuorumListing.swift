import ClusterProtocol
import ReplicaAccess
import KafkaWire
import LogAPI
import LogOperations
import Protobuf
import Raft

/// Answers DescribeQuorum: the Raft log stands for Kafka's metadata log, an index for an offset, a learner for an observer.
///
/// Clients ask any server, so progress is what each member reports as applied.
enum QuorumListing {
  private typealias Response = KafkaDescribeQuorumResponse

  private static let topic: String = "__cluster_metadata"

  static func describe(
    _ request: KafkaDescribeQuorumRequest, _ brokers: BrokerList,
    _ call: KafkaCall<KafkaDescribeQuorumResponse>
  ) {
    guard call.authorize(.getStatus, on: LogName.default) else {
      return call.respond(
        failure(.clusterAuthorizationFailed, call.denial(of: "cluster.read", on: LogName.default)))
    }
    guard request.topics.count == 1, request.topics[0].name.isExactly(topic),
      request.topics[0].partitions.map(\.partitionIndex) == [0]
    else {
      return call.respond(
        failure(.unknownTopicOrPartition, "the only quorum is that of partition 0 of \(topic)"))
    }
    call.respond(after: { [core = call.loop.core] in
      let now = Int64(core.clock() / 1_000_000)
      guard case .success(let found) = await core.clusterStatus(GetStatusRequest()),
        let quorum = quorum(core.runner.status, found.replicas, at: now)
      else { return failure(.notLeaderOrFollower, "this server reaches no leader") }
      return Response {
        $0.topics = [KafkaTopic(name: topic, partitions: [quorum])]
        $0.nodes = (brokers.brokers + brokers.fenced).map(node)
      }
    })
  }

  /// Nil without a report of the leader.
  /// - Parameter now: in milliseconds since 1970.
  private static func quorum(_ status: RaftStatus, _ reports: [ReplicaStatus], at now: Int64)
    -> Response.Partition?
  {
    guard let leader = status.leaderEntry,
      let committed = reports.first(where: { $0.serverID == leader.name })?.appliedIndex
    else { return nil }
    var quorum = Response.Partition {
      $0.leaderId = Int32(clamping: leader.brokerNumber)
      $0.leaderEpoch = Int32(clamping: status.term)
      $0.highWatermark = Int64(clamping: committed)
    }
    for member in status.members where member.brokerNumber > 0 {
      var replica = Response.Replica {
        $0.replicaId = Int32(clamping: member.brokerNumber)
        $0.replicaDirectoryId = KafkaUUID(high: member.id.high, low: member.id.low)
      }
      if let report = reports.first(where: { $0.serverID == member.name }) {
        // A report that is newer than the leader's would give a negative lag.
        replica.logEndOffset = Int64(clamping: min(report.appliedIndex, committed))
        replica.lastFetchTimestamp = now
        replica.lastCaughtUpTimestamp = now - Int64(clamping: report.lagMs)
      }
      if member.isLearner {
        quorum.observers.append(replica)
      } else {
        quorum.currentVoters.append(replica)
      }
    }
    return quorum
  }

  private static func node(_ broker: KafkaMetadataResponse.Broker) -> Response.Node {
    let listener = Response.Listener {
      ($0.name, $0.host, $0.port) = ("KAFKA", broker.host, UInt16(clamping: broker.port))
    }
    return Response.Node { ($0.nodeId, $0.listeners) = (broker.nodeId, [listener]) }
  }

  private static func failure(_ code: KafkaErrorCode, _ message: String) -> Response {
    Response { ($0.errorCode, $0.errorMessage) = (code, message) }
  }
}
