import ClusterProtocol
package import CommitLog
package import Replication
package import LogState

/// What readers ask about any log. Hides that the default log is stored differently.
extension ReplicaAccess {
  /// What a scan may read of `logs` on this server.
  package func readable(_ logs: CommittedLogs) -> OrderReader<LinuxDisk>.Logs {
    .init(logs, firstStored: log.offsets.lowerBound)
  }

  /// Whether `available` has to search for the log's first record. An event loop may then get the log's nominal start.
  package func mayLackOldest(of named: NamedLog) -> Bool {
    guard !named.offsets.isEmpty, named.start.index < log.engine.firstKeptIndex else {
      return false
    }
    // Packs leave out removed records. A missing pack counts for `firstKeptIndex`.
    return !named.removed.contains(named.offsets.lowerBound) || log.engine.lastPacked == 0
  }

  /// The names of the logs whose oldest records this server lacks, without queues. May wait for the disk.
  package func incompleteLogs(in logs: CommittedLogs, where isWanted: (String) -> Bool) -> [String]
  {
    var names =
      log.engine.offsets.lowerBound > logs.defaultStart
      ? [LogLabel.default.name].filter(isWanted) : []
    for log in logs.named.all
    where !log.belongsToQueue && isWanted(log.name) && available(log) != log.offsets {
      names.append(log.name)
    }
    return names
  }
}

extension OrderReader.Logs {
  /// - Parameter firstStored: the default log's records before this offset are left out.
  package init(_ logs: CommittedLogs, firstStored: UInt64 = 0) {
    let start = max(logs.defaultStart, firstStored)
    self.init(logs.named, index: logs.index, default: start..<max(start, logs.defaultEnd))
  }
}
