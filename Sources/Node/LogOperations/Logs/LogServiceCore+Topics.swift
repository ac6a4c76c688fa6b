import ClusterProtocol
import ReplicaAccess
import LogAPI
import LogState
import Replication

/// Logs as topics, according to this server's committed state. A plain log is a topic with one partition.
extension LogServiceCore {
  /// Catches up with the leader if one of these logs may be newer than this server's state.
  package func catchUp(unlessItKnows logs: Set<String>) async throws(OperationError) {
    guard logs.contains(where: mayBeNew) else { return }
    try await runner.catchUp()
  }

  package func isQueue(_ name: String) -> Bool {
    LogName.isLog(LogName.canonical(name))
      && runner.logs.named[LogName.canonical(name)]?.isQueue == true
  }

  /// - Parameter feature: as in `QueueRefusal.lacks`.
  func refuseQueue(_ name: String, lacking feature: String) throws(OperationError) {
    guard isQueue(name) else { return }
    throw OperationError(.log(.queue(LogName.canonical(name), .lacks(feature))))
  }

  /// Nil if there is no such topic.
  package func partitionCount(of topic: String) -> Int32? {
    guard LogName.isValid(topic) else { return nil }
    return LogName.isDefault(topic) ? 1 : runner.logs.named[topic]?.partitionCount
  }

  package func log(topic: String, partition: Int32) -> LogHandle? {
    LogName.partition(partition, of: topic).flatMap { try? log(named: $0) }
  }

  /// The current leader epoch of a topic's first partitions; -1 for one that has just been deleted.
  /// - Parameter term: all are -1 if a later one has begun.
  package func leaderEpochs(of topic: String, partitions: Int32, through term: UInt64) -> [Int32] {
    let logs: CommittedLogs = runner.logs
    guard logs.term <= term else { return Array(repeating: -1, count: Int(partitions)) }
    if LogName.isDefault(topic) { return [logs.histories.leaderEpochs(of: nil).current] }
    return (0..<partitions).map { partition in
      let log: NamedLog? = LogName.partition(partition, of: topic).flatMap { logs.named[$0] }
      return log.map { logs.histories.leaderEpochs(of: $0).current } ?? -1
    }
  }

  /// The retention of logs without their own, as in `LogConfig`.
  package var defaultRetention: (bytes: Int64, milliseconds: Int64) {
    let config = config(LogSettings())
    return (config.retentionBytes, config.retentionMs)
  }

  /// In the order of their names.
  package func topics(where isWanted: (String) -> Bool) -> [(name: String, partitions: Int32)] {
    var found: [(name: String, partitions: Int32)] = []
    runner.logs.named.forEach("") { log in
      if LogTable.topic(ofPartition: log.name) == nil, isWanted(log.name) {
        found.append((log.name, log.partitionCount))
      }
      return true
    }
    if isWanted(LogName.default) {
      let place = found.firstIndex { $0.name > LogName.default } ?? found.count
      found.insert((LogName.default, 1), at: place)
    }
    return found
  }
}

extension NamedLog {
  fileprivate var partitionCount: Int32 { max(1, Int32(clamping: partitions)) }
}
