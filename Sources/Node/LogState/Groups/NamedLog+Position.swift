import CommitLog

extension NamedLog {
  /// The `GroupPosition` after the last record, or else after its entry.
  package var endPosition: UInt64 {
    let index: UInt64 = parts.lastEntry ?? 0
    return GroupPosition.of(index: lastRecord == 0 ? index + 1 : index, record: lastRecord)
  }
}
