import CommitLog
import LogAPI
import Protobuf

/// The filters of a read that need decoded records: a key, omitted values and a stop time.
struct RecordFilter {
  private let key: [UInt8]
  private let omitsValues: Bool
  /// Nanoseconds since 1970; nil if there is no stop time.
  private let stopTimestamp: UInt64?

  /// Returns nil if the request has none of them.
  init?(_ request: ReadRequest) {
    key = request.key
    omitsValues = request.omitsValues
    if case .time(let time) = request.stop { stopTimestamp = time } else { stopTimestamp = nil }
    if key.isEmpty, !omitsValues, stopTimestamp == nil { return nil }
  }

  init?(_ request: OrderRequest) {
    (key, omitsValues, stopTimestamp) = (request.key, request.omitsValues, nil)
    if key.isEmpty, !omitsValues { return nil }
  }

  /// Appends the records of `run` that match to `passed`. Returns the offset of the first record at or after the stop
  /// time, or nil if there is none.
  func apply(_ run: RecordRun, _ passed: inout [LogAPI.Record]) -> UInt64? {
    for stored in StoredRecords(run) {
      guard var record = try? LogAPI.Record(reading: stored.content) else {
        preconditionFailure("a verified record at offset \(stored.offset) does not decode")
      }
      if let stopTimestamp, record.timestampUnixNano >= stopTimestamp { return stored.offset }
      guard key.isEmpty || record.key == key else { continue }
      if omitsValues { record.value = [] }
      passed.append(record)
    }
    return nil
  }
}
