package import CommitLog
package import LogState

/// Names and prefixes that mean only named logs and their partitions, so that a scan can skip the entries of others.
package struct TopicList: Sendable {
  let names: Set<String>
  let prefixes: [String]

  /// Nil if they include the default log, which has no such search, or a prefix that any number of topics may have.
  package init?(names: Set<String>, prefixes: [String]) {
    guard !names.contains(LogLabel.default.name),
      prefixes.allSatisfy({ LogTable.topic(ofPartition: $0) != nil })
    else { return nil }
    self.names = names
    self.prefixes = prefixes
  }

  /// A log that matches twice comes twice.
  package func logs(in table: LogTable) -> [SearchedLog] {
    var found: [NamedLog] = names.sorted().compactMap { table[$0] }
    for prefix in prefixes {
      table.forEach(prefix) { log in
        found.append(log)
        return true
      }
    }
    return found.map { SearchedLog($0.parts, from: $0.offsets.lowerBound) }
  }
}
