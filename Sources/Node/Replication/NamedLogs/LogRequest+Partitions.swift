import ClusterProtocol
import LogState

/// What a request must not do to partitions. The numbers are sent to other servers, and must not change.
package enum PartitionRefusal: UInt64, Sendable {
  /// It would create, configure, close or delete one without the others.
  case alone = 1
  /// The log was created without a partition count. Its readers would miss the records of further partitions.
  case plainLog
  case fewer
  /// Logs expire one by one.
  case expiry
  /// An index covers one log, and keys move between partitions.
  case index
}

extension LogRequest {
  /// The changes that carry out the request, all for one entry. The first is that of the log which it names.
  func changes(of logs: LogTable) throws(LogRefusal) -> [LogChange] {
    if let changes = try queueChanges(of: logs) { return changes }
    if case .truncate = action { return [try change(of: logs)] }
    guard LogTable.topic(ofPartition: name) == nil else { throw .partitions(name, .alone) }
    let first = try change(of: logs)
    guard first.deletes || first.settings != nil else { return [first] }
    let old = logs[name]
    if let new = first.settings { try checkPartitions(from: old?.partitions, to: new) }
    var changes = [first]
    for other in old.map(logs.partitions)?.dropFirst() ?? [] {
      var change = first
      change.log = other.id
      changes.append(change)
    }
    var id = max(logs.nextID, first.log + 1)
    while changes.count < first.settings?.partitions ?? 0 {
      var change = LogChange(of: id)
      change.name = LogTable.name(ofPartition: UInt32(changes.count), of: name)
      change.settings = first.settings
      changes.append(change)
      id += 1
    }
    return changes
  }

  /// - Parameter old: nil for a new log.
  private func checkPartitions(from old: UInt32?, to new: LogSettings) throws(LogRefusal) {
    guard new.partitions > 0 else { return }
    guard old != 0 else { throw .partitions(name, .plainLog) }
    guard new.partitions >= old ?? 0 else { throw .partitions(name, .fewer) }
    guard new.expires == 0, new.idleMs == 0 else { throw .partitions(name, .expiry) }
    guard new.partitions == 1 || !new.isIndexed else { throw .partitions(name, .index) }
  }
}
