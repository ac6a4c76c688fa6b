import CommitLog
import LogAPI
import Protobuf
import Terms

/// The filters of a read of several logs that need decoded records: keys and tags, and omitted values.
struct RecordFilter {
  private let terms: TermSet
  private let omitsValues: Bool

  /// Returns nil if the request has none of them.
  init?(_ request: OrderRequest) {
    (terms, omitsValues) = (request.terms, request.omitsValues)
    if terms.isEmpty, !omitsValues { return nil }
  }

  /// Appends the records of `run` that match to `passed`.
  func apply(_ run: RecordRun, _ passed: inout [LogAPI.Record]) {
    for stored in StoredRecords(run) where terms.matches(stored.content) {
      guard var record = try? LogAPI.Record(reading: stored.content) else {
        preconditionFailure("a verified record at offset \(stored.offset) does not decode")
      }
      if omitsValues { record.value = [] }
      passed.append(record)
    }
  }
}
