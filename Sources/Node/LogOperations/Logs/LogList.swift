import LogAPI
import LogState
import ReplicaAccess

/// The logs whose names begin with a prefix, and that a caller may see.
struct LogList {
  let core: LogServiceCore
  let prefix: String
  /// Whether a topic is one row. A prefix with "@" then gives its single partitions, by number.
  let joinsPartitions: Bool
  /// Nil if the caller may see all logs.
  let permits: (@Sendable (String) -> Bool)?

  /// The topic whose partitions are the rows.
  private var topic: String? { joinsPartitions ? LogTable.topic(ofPartition: prefix) : nil }

  /// By name.
  func all() -> [ListedLog] {
    guard let topic else {
      return core.logs(prefix, after: "", limit: .max, permits: isListed).map(row)
    }
    guard let log = try? core.log(named: topic), isListed(log.name) else { return [] }
    return row(of: log).logs.enumerated().compactMap { index, partition in
      var listed: ListedLog = ListedLog(partition)
      listed.name = "\(log.name)@\(index)"
      return listed.name.hasPrefix(prefix) ? listed : nil
    }
  }

  /// Some rows in the order of their names, without loading the logs of other rows. Nil for the partitions of a topic.
  func page(at places: Range<Int>, isDescending: Bool) -> Ranking<ListedLog>? {
    guard topic == nil else { return nil }
    let table: LogTable = core.runner.logs.named
    let needsAll: Bool = permits != nil || isDescending
    var names: [String] = []
    table.forEachName(prefix) { name, _ in
      if isListed(name) { names.append(name) }
      return needsAll || names.count < places.upperBound
    }
    var total: Int = names.count
    if !needsAll {
      total =
        joinsPartitions ? table.topicCount(withPrefix: prefix) : table.count(withPrefix: prefix)
    }
    if LogName.default.hasPrefix(prefix), isListed(LogName.default) {
      names.insert(LogName.default, at: names.firstIndex { $0 > LogName.default } ?? names.count)
      total += 1
    }
    if isDescending { names.reverse() }
    let rows: [ListedLog] = names[places.clamped(to: names.indices)].map {
      row(of: LogHandle(table[$0], in: core.runner))
    }
    return Ranking(items: rows, total: total)
  }

  private func isListed(_ name: String) -> Bool {
    (!joinsPartitions || LogTable.topic(ofPartition: name) == nil) && permits?(name) != false
  }

  private func row(of log: LogHandle) -> ListedLog {
    joinsPartitions ? ListedLog(topicOf: log, in: core) : ListedLog(log)
  }
}
