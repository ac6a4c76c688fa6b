package import CommitLog
package import LogState
import Synchronization

/// Names and prefixes that mean only named logs and their partitions, so that a scan can skip the entries of others.
///
/// A sorted pack lists the logs in each section, so the ids of the wanted logs are enough to skip the rest. In other files, the
/// links of each wanted log lead to its next entry. That takes time for each log, so with many it pays only across long gaps.
package final class TopicList: Sendable {
  /// Following the links of so many logs takes about as long as one scan of all entries, which ends after 1 MiB.
  private static let logsPerScan: Int = 256

  let names: Set<String>
  let prefixes: [String]
  /// The last result of `ids`, and the entry as of which it was looked up.
  private let known: Mutex<(ids: LogSet, index: UInt64)?> = Mutex(nil)

  /// Nil if they include the default log, which has no links.
  package init?(names: Set<String>, prefixes: [String]) {
    let name: String = LogLabel.default.name
    guard !names.contains(name), !prefixes.contains(where: name.hasPrefix) else { return nil }
    self.names = names
    self.prefixes = prefixes
  }

  /// A log that matches twice comes twice.
  package func logs(in table: LogTable) -> [SearchedLog] {
    var found: [NamedLog] = names.sorted().compactMap { table[$0] }
    for prefix in prefixes {
      table.forEach(prefix) { log in
        if !log.isQueue { found.append(log) }
        return true
      }
    }
    return found.map { SearchedLog($0.parts, from: $0.offsets.lowerBound) }
  }

  /// Covers the logs that have records in the entries up to `last`.
  /// - Parameter index: the entry as of which `table` is; not before `last`.
  func ids(through last: UInt64, in table: LogTable, asOf index: UInt64) -> LogSet {
    if let known = known.withLock({ $0 }), known.index >= last { return known.ids }
    var found: [UInt64] = names.compactMap(table.id(of:))
    for prefix in prefixes {
      table.forEachName(prefix) { _, id in
        found.append(id)
        return true
      }
    }
    let ids = LogSet(ascending: found.sorted())
    known.withLock { $0 = (ids, index) }
    return ids
  }

  /// Whether to follow links, after so many scans in a row have found nothing. It is true once those have taken about as long
  /// as the links will. Partitions do not count, since a topic has a bounded number.
  package func isWorthSearching(in table: LogTable, afterScans scans: Int) -> Bool {
    var left: Int = (scans + 1) * Self.logsPerScan
    for prefix in prefixes where left > 0 && LogTable.topic(ofPartition: prefix) == nil {
      left -= table.count(withPrefix: prefix, atMost: left)
    }
    return left > 0
  }
}
