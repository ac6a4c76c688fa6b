import CommitLog
import LogAPI

/// Reads and filters records for consumers on a separate thread. A filter may read the whole log for a few matching
/// records. On an event loop that would delay all other clients.
enum FilteredScan {
  /// Approximate number of bytes to read for one consumer before the next consumer's turn.
  private static let partBytes = 1 << 20

  /// Result of reading for one consumer, until the next consumer's turn.
  struct Part: ReadResult, Sendable {
    /// Where to continue: after the last record examined, or at the record that ended the scan.
    var cursor: LogCursor
    /// The records that match the filter.
    var records: [LogAPI.Record] = []
    /// Whether the scan has ended, because it has reached the stop time.
    var hasStopped = false
    var failure: CommitLogError?

    var needsBucket: Bool { failure == .needsStore }
  }

  /// Reads from `cursor` on until records match the filter, or until about 1 MiB was read.
  static func part(
    from cursor: LogCursor, _ limits: RunBatcher.Limits, _ filter: RecordFilter,
    in attempt: ReaderThread.Attempt
  ) -> Part {
    var part = Part(cursor: cursor)
    var bytes = 0
    do throws(CommitLogError) {
      while bytes < Self.partBytes, part.records.isEmpty, !part.hasStopped, !attempt.job.isCancelled
      {
        var stop: UInt64?
        let outcome = try attempt.readers.batcher.read(&part.cursor, limits) {
          run in
          bytes += run.bytes.count
          stop = filter.apply(run, &part.records)
        }
        guard outcome == .run else { break }
        if let stop {
          part.cursor = LogCursor(nextOffset: stop)
          part.hasStopped = true
        }
      }
    } catch {
      part.failure = error
    }
    return part
  }
}
