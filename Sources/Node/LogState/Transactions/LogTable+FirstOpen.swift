import CommitLog

extension LogTable {
  /// The entry before which a reader of several logs has to stop, and the log that has an open record there; nil if it need not.
  /// Takes time for the reader's logs or for the cluster's open ones, whichever are fewer.
  /// - Parameter index: the reader's next entry. It may lie after the result, if the reader has begun there. Logs that have
  ///   no records from it on do not count.
  /// - Parameter names: together with `prefixes`, they cover the wanted logs.
  package func firstOpen(
    from index: UInt64, names: Set<String>, prefixes: [String], where isWanted: (LogLabel) -> Bool
  ) -> (index: UInt64, log: NamedLog)? {
    guard hasOpenRecords else { return nil }
    var (lowest, found): (UInt64, NamedLog?) = (UInt64.max, nil)
    func consider(_ log: NamedLog?) {
      guard let log, let open = log.firstOpenIndex, open < lowest,
        log.parts.lastEntry ?? 0 >= index, isWanted(LogLabel(log))
      else { return }
      (lowest, found) = (open, log)
    }
    var left: Int = prefixes.contains("") ? 0 : allOpen.shareCount - names.count - prefixes.count
    for prefix in prefixes where left > 0 {
      forEach(prefix) { log in
        consider(log)
        left -= 1
        return left > 0
      }
    }
    if left > 0 {
      for name in names { consider(self[name]) }
    } else {
      allOpen.scanFirsts { if $0.pointee.index < lowest { consider(self[id: $0.pointee.log]) } }
    }
    guard let log = found else { return nil }
    return (lowest, log)
  }

  package func firstOpen(from position: UInt64, in source: GroupSource) -> (
    index: UInt64, log: NamedLog
  )? {
    firstOpen(from: GroupPosition.index(position), names: source.names, prefixes: source.prefixes) {
      source.contains($0)
    }
  }
}
