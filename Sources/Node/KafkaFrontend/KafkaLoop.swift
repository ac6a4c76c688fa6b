import ClusterProtocol
import CommitLog
import ReplicaAccess
import Replication
import LogOperations
import LogState
import Logging
import NIOCore
import Raft

/// What the handlers of one event loop share. Exists once this server has opened its log.
final class KafkaLoop {
  let service: ServiceLoop
  let configuration: KafkaServer.Configuration
  let readShares: ReadShares

  init(_ service: ServiceLoop, _ configuration: KafkaServer.Configuration) {
    self.service = service
    self.configuration = configuration
    readShares = ReadShares(service)
  }

  var eventLoop: any EventLoop { service.eventLoop }
  var core: LogServiceCore { service.core }
  var logger: Logger { configuration.logger }
  /// For topics that are created without a partition count.
  var defaultPartitions: Int32 { configuration.defaultPartitions }
  var brokerCount: Int { core.runner.status.members.count }
  var ownID: NodeID { NodeID(core.runner.identity.storageID) }
  /// Changes with a restore or a recovery.
  var history: UInt64 { core.runner.histories.current }

  /// Whether this server leads, has committed an entry of its term, and is not stopping. It may have been deposed without
  /// knowing: an answer that must be current also needs `ServiceLoop.catchUp`.
  var isLeading: Bool { !service.isDraining && core.runner.status.isReady }

  /// Why the cluster serves no Kafka clients yet; nil if it does.
  var levelRefusal: String? { refusal(of: "the Kafka port", below: Member.brokerLevel) }
  /// The same for transactions.
  var transactionRefusal: String? { refusal(of: "a transaction", below: FeatureLevel.transactions) }
  /// The same for groups whose partitions the server assigns.
  var assignmentRefusal: String? {
    refusal(of: "group.protocol=consumer", below: FeatureLevel.serverAssignments)
  }

  private func refusal(of feature: String, below needed: UInt32) -> String? {
    let level: UInt32 = core.runner.logs.featureLevel
    guard level < needed else { return nil }
    return
      "\(feature) needs feature level \(needed), and the cluster has \(level): "
      + "upgrade all servers, then run `distlog-client cluster upgrade`"
  }
}
