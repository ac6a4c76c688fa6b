import ClusterProtocol
package import CommitLog
package import LogState

/// The logs that have live records in entries which a server cannot read: what an operator has to give up with them.
package struct NeededRecords: Sendable, CustomStringConvertible {
  private static let maxNamed: Int = 10

  /// For each log's name, the offset after those records; `.max` if it takes the bucket to find it, and for a queue.
  private var ends: [String: UInt64] = [:]

  package init() {}

  package var isEmpty: Bool { ends.isEmpty }

  package var description: String {
    let first: [String] = ends.sorted { $0.key < $1.key }.prefix(Self.maxNamed).map {
      $0.value == .max ? "\"\($0.key)\"" : "\"\($0.key)\" (before offset \($0.value))"
    }
    let more: String = ends.count > first.count ? " and \(ends.count - first.count) more" : ""
    return (ends.count == 1 ? "the log " : "the logs ") + first.joined(separator: ", ") + more
  }

  /// Adds the logs of an object's evicted entries. Does not wait for the bucket; a log counts unless it is known not to.
  /// Objects have to come in order.
  package mutating func add<D: Disk>(
    _ object: PackObject, upTo evicted: EvictedEnd, _ logs: LogTable, defaultStart: UInt64,
    _ engine: LogEngine<D>
  ) {
    let last: UInt64 = min(object.indexes.upperBound, evicted.entry)
    let reader = LogReader<D>(engine, reach: .disk)
    var seen: Set<UInt64> = []
    _ = object.summary.allLogs { (id: UInt64, entry: UInt64) -> Bool in
      guard entry <= last, seen.insert(id).inserted else { return true }
      if id == 0 {
        let end: UInt64 = min(object.summary.defaultEnd, evicted.defaultOffset)
        if defaultStart < end { ends[LogLabel.default.name] = end }
      } else if let log = logs[id: id], log.records > 0, log.start.index <= last {
        let end: UInt64 =
          (try? reader.firstOffset(of: log.parts, in: log.offsets, fromEntry: last + 1)) ?? .max
        guard log.removed.firstKept(from: log.offsets.lowerBound) < end else { return true }
        ends[logs.shownName(of: log)] = log.belongsToQueue ? .max : end
      }
      return true
    }
  }
}
