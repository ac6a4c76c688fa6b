import CommitLog
package import LogState

extension LogTable {
  /// The entry before which a reader of several logs has to stop, and the log that has an open record there; nil if it need not.
  /// - Parameter index: the reader's next entry. It may lie after the result, if the reader has begun there. Logs that have
  ///   no records from it on do not count.
  package func firstOpen(from index: UInt64, where isWanted: (LogLabel) -> Bool)
    -> (index: UInt64, log: NamedLog)?
  {
    guard hasOpenRecords else { return nil }
    var first: (index: UInt64, log: NamedLog)?
    for id in idsWithOpenRecords {
      guard let log = self[id: id], let open = log.firstOpenIndex,
        open < first?.index ?? UInt64.max,
        log.parts.lastEntry ?? 0 >= index, isWanted(LogLabel(log))
      else { continue }
      first = (open, log)
    }
    return first
  }
}
