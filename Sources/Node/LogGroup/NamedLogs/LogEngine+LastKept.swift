package import ClusterProtocol
package import CommitLog
package import LogState

extension LogEngine {
  /// `LogChange.lastKept`: a reader that has passed this place loses nothing with the log. Nil if the log does not end with
  /// removed records, or if the place cannot be read. May wait for the disk.
  /// - Parameter log: its committed state.
  package func lastKept(of log: NamedLog) -> DeletedLog? {
    var kept: DeletedLog = DeletedLog()
    let end: UInt64 = log.removed.endOfKept(before: log.offsets.upperBound)
    guard end < log.offsets.upperBound else { return nil }
    guard end > 0 else { return kept }
    let reader: LogReader<D> = LogReader(self)
    let known: RunPlace? = end == log.offsets.lowerBound ? log.lastDeleted : nil
    guard let place = known ?? (try? reader.place(before: end, of: log.parts)) else { return nil }
    (kept.endOffset, kept.lastIndex, kept.lastPosition) = (end, place.entry, place.position)
    kept.lastRecord = (try? reader.recordCount(in: place.entry, before: end, of: log.id)) ?? 0
    return kept
  }
}
