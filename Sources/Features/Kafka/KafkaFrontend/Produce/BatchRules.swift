import ClusterProtocol
import CommitLog
import ReplicaAccess
import KafkaRecords
import KafkaWire
import LogAPI
import LogOperations

/// What a batch for one topic must meet now, by the topic's settings and the server's limits.
struct BatchRules: Sendable {
  private static let nanosecondsInMillisecond: UInt64 = 1_000_000

  /// Whether records get the time of their append.
  let hasAppendTimes: Bool
  /// Whether batches may be stored as they were sent.
  let keepsBatches: Bool
  /// The most unfinished jobs; nil unless the log is a queue.
  let maxJobs: UInt64?
  /// The server's clock, in milliseconds.
  let now: Int64
  private let batchBytes: Int?
  private let recordBytes: Int
  /// In milliseconds.
  private let timestamps: ClosedRange<Int64>

  init(of topic: String, _ core: LogServiceCore) {
    let log: LogHandle? = core.log(topic: topic, partition: 0)
    let rules: TopicRules = TopicRules(of: log)
    keepsBatches = log?.keepsBatches ?? false
    maxJobs = log?.isQueue == true ? log?.settings.queue?.effective.maxJobs : nil
    (hasAppendTimes, batchBytes) = (rules.hasAppendTimes, rules.batchBytes)
    recordBytes = batchBytes == nil ? core.limits.recordBytes : LogAPI.Record.maxBytes
    now = Int64(core.clock() / Self.nanosecondsInMillisecond)
    // The searches of the default log rely on a highest timestamp that is near the clock.
    let mayBeAhead: Bool = !LogName.isDefault(topic)
    let latest: UInt64 = mayBeAhead ? UInt64(Int64.max) : core.validator.latestTimestamp
    let ahead: Int64 = max(0, Int64(latest / Self.nanosecondsInMillisecond) - now)
    timestamps = max(EarlyTimestamp.earliest, now - rules.maxAge)...now + min(ahead, rules.maxAhead)
  }

  /// - Parameter bytes: as the client has sent it.
  func checkBatch(bytes: Int) throws(BatchRefusal) {
    guard let batchBytes, bytes > batchBytes else { return }
    throw .init(
      .messageTooLarge,
      "the batch has \(bytes) bytes; the topic's max.message.bytes is \(batchBytes)")
  }

  /// Skips the leading records that need no other work than `check` and `nanoseconds`, and that both accept.
  func skipPlain(_ records: inout KafkaRecordIterator) -> (
    count: Int, bytes: Int, maxTimestamp: Int64
  ) {
    records.skipPlain(timestamps: timestamps.clamped(to: 0...Int64.max), maxBytes: recordBytes)
  }

  @inline(__always)
  func check(_ record: KafkaRecord) throws(BatchRefusal) {
    var headers: KafkaRecord.Headers = record.headers
    guard headers.count <= ProduceLimits.headers else {
      throw .init(
        .invalidRecord,
        "a record has \(headers.count) headers; the limit is \(ProduceLimits.headers)")
    }
    var bytes: Int = (record.value?.count ?? 0) + (record.key?.count ?? 0)
    while headers.count > 0, let header = headers.next() {
      bytes += header.key.count + (header.value?.count ?? 0)
    }
    guard bytes > recordBytes else { return }
    let limit: String =
      batchBytes == nil
      ? "the limit is \(recordBytes), unless the topic sets max.message.bytes"
      : "the server's maximum is \(recordBytes)"
    throw .init(.messageTooLarge, "a record has \(bytes) bytes; \(limit)")
  }

  /// A record's timestamp in storage, where 0 asks for the time of the append.
  @inline(__always)
  func nanoseconds(_ milliseconds: Int64) throws(BatchRefusal) -> UInt64 {
    if milliseconds == -1 || hasAppendTimes { return 0 }
    guard timestamps.contains(milliseconds) else {
      throw .init(
        .invalidTimestamp,
        "the timestamp \(milliseconds) is not within \(timestamps.lowerBound) to \(timestamps.upperBound)"
      )
    }
    return KafkaRecord.storedTime(milliseconds)
  }
}
