package import CommitLog
package import LogAPI

/// What one step of a read delivers.
extension LogSource {
  package enum Records {
    /// Borrowed, as they are stored.
    case stored(RecordRun)
    /// Those that passed the filter.
    case filtered([FilteredRecord])
  }

  package struct Batch {
    package let records: Records
    package let position: Position
    /// As `LogSource.resumeOffset`: after the last record examined, or the read's end if only removed offsets follow.
    package let next: UInt64
    /// These two are as in `LogSource`, and only set for filtered records.
    package var `guard`: Guard?
    package var isComplete: Bool = false
  }
}

extension LogSource.Batch {
  /// Passes the records of a read without a filter to `body`.
  package func forEachStored(_ body: (_ offset: UInt64, RecordView) -> Void) {
    guard case .stored(let run) = records else { preconditionFailure("the read has a filter") }
    for stored in StoredRecords(run) {
      guard let record = RecordView(stored: stored.content) else {
        preconditionFailure(
          "the verified record \(stored.offset) of log \(position.logID) is malformed")
      }
      body(stored.offset, record)
    }
  }
}
