package import DistlogClient

package struct ProduceSettings: Sendable {
  package enum AckOutput: String, CaseIterable, Sendable {
    case none
    /// The offset of each record, one per line. With a partitioner, after its partition and a tab.
    case offsets
    /// One JSON object per request.
    case json
  }

  package var log = ""
  package var partitioner: Partitioner?
  package var framing = Framing.lines
  /// What the strings of JSON lines are; nil if the lines must show that.
  package var encoding: LineEncoding.Name?
  /// The key of records without their own; nil if none is given.
  package var key: [UInt8]?
  /// Whether to write one tombstone for `key`, instead of reading input.
  package var isTombstone: Bool = false
  /// The text between key and value in each input record; empty if the whole input record is the value.
  package var keySeparator: [UInt8] = []
  package var headers: [Record.Header] = []
  /// Timestamp for records without one in the input, in nanoseconds since 1970; 0 for the time of the append.
  package var timestamp: UInt64 = 0
  /// For records without their own. With an id, the input must have only one record.
  package var job = JobFields()
  /// Maximum number of records per request.
  package var maxRecords = 10_000
  package var linger: Duration = .milliseconds(5)
  package var maxInFlight = 16
  /// Whether to resend unacknowledged records after a lost connection or a leader change. Servers drop duplicates.
  package var isIdempotent = true
  /// The offset that the first record must get; the others must follow without gaps. nil for no check.
  package var expectedOffset: UInt64?
  /// With a guard, the whole input is one request.
  package var guards: [Guard] = []
  package var ackOutput = AckOutput.none
  /// Whether to print the summary as a JSON object on standard output instead of standard error.
  package var printsResult = false
  /// Maximum number of records per second; nil for no limit.
  package var rate: Double?

  /// The size in bytes at which a request is sent.
  package static let batchBytes = 128 << 10
  /// The maximum size of a request in bytes: the usual limit of gRPC servers, including distlogd.
  package static let maxRequestBytes = ProduceBatch.maxBytes

  package init() {}

  /// Whether the flags give every record an id.
  var hasID: Bool { job.id != nil || Record(value: [], headers: headers).eventID != nil }

  var tombstone: Record {
    var record: Record = Record.tombstone(key: key ?? [])
    (record.headers, record.timestamp) = (headers, timestamp)
    return job.isEmpty ? record : record.asJob(job)
  }
}
