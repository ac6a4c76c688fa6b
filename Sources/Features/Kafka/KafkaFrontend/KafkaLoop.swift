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
}
