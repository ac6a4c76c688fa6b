import CommitLog
import Indexing
import LogOperations
import LogState
import Protobuf
import Terms

extension GroupSource {
  /// Asks the index for the group's next records, so that a group with a filter does not read those of others.
  ///
  /// Returns nil if the caller has to scan: the group has no filter, the log has no index, or that has not reached the offsets. The
  /// same holds if their first record was deleted meanwhile, which an index would pass without a word.
  /// - Parameter log: the only one of the source.
  /// - Returns: all of the group's records from the first offset up to `next`.
  func search(
    _ log: LogHandle, in offsets: Range<UInt64>, _ limits: BatchLimits, on core: LogServiceCore,
    _ reader: LogReader<LinuxDisk>, reach: Reach
  ) throws(CommitLogError) -> (matches: [TermSearch.Match], next: UInt64)? {
    guard !filter.isEmpty, log.isIndexed, let applied = try? core.applied(log) else { return nil }
    var search = TermSearch(filter, in: offsets)
    search.maxRecords = limits.records
    search.maxBytes = limits.bytes
    _ = try search.step(in: applied, core.indexes, reader, reach: reach)
    guard search.unsearched.lowerBound > offsets.lowerBound,
      core.log(id: log.id)?.offsets.contains(offsets.lowerBound) == true
    else { return nil }
    return (search.takeMatches(), search.unsearched.lowerBound)
  }
}

extension [TermSearch.Match] {
  /// Passes the records to `body` as a log stores them, unless there are none.
  func withRun(_ body: (RecordRun) -> Void) {
    guard let first, let last else { return }
    var writer = WireWriter(capacity: reduce(0) { $0 + $1.record.count + 6 })
    for match in self { writer.bytes(8, match.record, always: true) }
    writer.withUnsafeBytes { body(RecordRun($0, first.offset..<last.offset + 1, count: count)) }
  }
}
