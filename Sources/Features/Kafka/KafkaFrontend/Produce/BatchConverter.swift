import CommitLog
import Compression
import GRPCWire
import Jobs
import KafkaRecords
import KafkaWire
import Replication
import LogState
import Protobuf

/// Adds Kafka's valid record batches to an `AppendBatch`, as they are or as records. Allocates nothing for a record.
struct BatchConverter: ~Copyable {
  /// What a pass over a batch's records has found.
  private struct Summary {
    /// The most that they take in an entry.
    var bytes: Int = 0
    var maxTimestamp: Int64 = -1
    /// Whether a consumer would read the same records from the batch itself.
    var isFaithful: Bool = true

    @inline(__always)
    mutating func add(_ record: RecordFields, to target: AppendBatch?, within limit: Int) {
      bytes +=
        record.value.count + record.key.count + record.headers.count + ProduceLimits.bytesOfRecord
      if bytes <= limit { target?.add(record) }
    }
  }

  /// In how many traces a batch appears at most.
  private static let maxTraces: Int = 16

  /// How far the last batch has expanded, or may have before it failed. Above the limit if that was the failure.
  private(set) var expandedBytes = 0
  /// The sampled contexts in the last batch's records, one for each trace.
  private(set) var traces: [TraceContext] = []
  /// Both decompressed and as it is stored.
  private let maxBatchBytes: Int
  private let isTracing: Bool
  private var headers: EncodedHeaders = EncodedHeaders()

  init(maxBatchBytes: Int, isTracing: Bool) {
    (self.maxBatchBytes, self.isTracing) = (maxBatchBytes, isTracing)
  }

  /// Adds the records to the open request of `target`. Returns the most bytes that they take in an entry.
  mutating func add(_ bytes: ArraySlice<UInt8>, _ rules: BatchRules, to target: AppendBatch)
    throws(BatchRefusal) -> (
      bytes: Int, stamp: ProducerStamp?, isTransactional: Bool
    )
  {
    (expandedBytes, traces) = (0, [])
    try rules.checkBatch(bytes: bytes.count)
    let batch: KafkaBatch
    do { batch = try KafkaBatch(bytes) { CRC32C.checksum($0) } } catch { throw BatchRefusal(error) }
    let stamp = try Self.stamp(of: batch)
    let (payload, isPortable) = try decompressed(batch)
    let size = try payload.span.bytes.withUnsafeBytes { payload throws(BatchRefusal) in
      if rules.keepsBatches, isPortable, !batch.hasFlags,
        case let summary = try check(batch.records(in: payload), rules, copyingTo: nil),
        keep(bytes, batch, summary, payloadBytes: payload.count, rules, in: target)
      {
        return bytes.count
      }
      return try check(batch.records(in: payload), rules, copyingTo: target).bytes
    }
    return (size, stamp, batch.isTransactional)
  }

  /// Adds the batch itself, unless it would mislead a consumer or take more space than its records.
  private func keep(
    _ bytes: ArraySlice<UInt8>, _ batch: KafkaBatch, _ summary: Summary, payloadBytes: Int,
    _ rules: BatchRules, in target: AppendBatch
  ) -> Bool {
    let slack: Int =
      batch.recordCount * (ProduceLimits.bytesOfRecord - ProduceLimits.minBytesOfRecord)
    guard summary.isFaithful, bytes.count + SentBatch.overheadBytes <= summary.bytes - slack else {
      return false
    }
    var bytes: ArraySlice<UInt8> = bytes
    let widens: Bool =
      batch.codec == .zstd
      && batch.payload.withUnsafeBytes { Zstd.needsWiderWindow($0, outputBytes: payloadBytes) }
    if widens || batch.maxTimestamp != summary.maxTimestamp {
      bytes.withUnsafeMutableBytes {
        if widens {
          let frame: UnsafeMutableRawBufferPointer = .init(rebasing: $0.suffix(batch.payload.count))
          Zstd.widenWindow(frame, outputBytes: payloadBytes)
        }
        KafkaBatch.stamp($0, summary.maxTimestamp, isAppendTime: false) { CRC32C.checksum($0) }
      }
    }
    var format: SentBatch.Format = .init(
      decodedBytes: UInt32(summary.bytes), codec: UInt8(batch.codec.rawValue),
      hasAppendTime: rules.hasAppendTimes)
    format.isTraced = !traces.isEmpty
    bytes.withUnsafeBytes {
      target.add(
        SentBatch(
          $0, format, count: batch.recordCount,
          maxTimestamp: KafkaRecord.storedTime(summary.maxTimestamp)))
    }
    return true
  }

  private static func stamp(of batch: KafkaBatch) throws(BatchRefusal) -> ProducerStamp? {
    if batch.isControl { throw .init(.invalidRecord, "clients cannot write control batches") }
    guard batch.producerId >= 0 else {
      if batch.isTransactional {
        throw .init(.invalidRecord, "a transactional batch needs a producer id")
      }
      return nil
    }
    guard batch.producerEpoch >= 0, batch.baseSequence >= 0 else {
      throw .init(.invalidRecord, "a batch with a producer id needs an epoch and a sequence number")
    }
    return ProducerStamp(
      id: UInt64(batch.producerId), epoch: UInt32(batch.producerEpoch),
      sequence: UInt64(batch.baseSequence))
  }

  private mutating func decompressed(_ batch: KafkaBatch) throws(BatchRefusal)
    -> (ArraySlice<UInt8>, isPortable: Bool)
  {
    do {
      let (bytes, isPortable) = try batch.decompressed(maxBytes: maxBatchBytes)
      if batch.codec != .none { expandedBytes = bytes.count }
      return (bytes, isPortable)
    } catch {
      expandedBytes = maxBatchBytes
      guard case .tooLarge = error else { throw .init(.invalidRecord, "\(error)") }
      expandedBytes += 1
      throw .init(.messageTooLarge, "the batch expands to more than \(maxBatchBytes) bytes")
    }
  }

  private mutating func check(
    _ all: KafkaRecordIterator, _ rules: BatchRules, copyingTo target: AppendBatch?
  )
    throws(BatchRefusal) -> Summary
  {
    var summary: Summary = Summary()
    let limit: Int = maxBatchBytes
    defer { expandedBytes = max(expandedBytes, summary.bytes) }
    var records: KafkaRecordIterator = all
    if target == nil {
      let plain: (count: Int, bytes: Int, maxTimestamp: Int64) = rules.skipPlain(&records)
      let bytes: Int = plain.bytes + plain.count * ProduceLimits.bytesOfRecord
      if bytes <= limit {
        (summary.bytes, summary.maxTimestamp) = (bytes, plain.maxTimestamp)
      } else {
        records = all
      }
    }
    while true {
      let next: KafkaRecord?
      do { next = try records.next() } catch { throw BatchRefusal(error) }
      guard let record = next else { break }
      let timestamp = try rules.nanoseconds(record.timestamp)
      try rules.check(record)
      if isTracing, !record.headers.isEmpty { noteTrace(in: record.headers) }
      // -1 stands for no timestamp.
      let isEarly: Bool = record.timestamp < -1 && !rules.hasAppendTimes
      if record.timestamp < 0, !rules.hasAppendTimes { summary.isFaithful = false }
      summary.maxTimestamp = max(summary.maxTimestamp, record.timestamp)
      record.withFields(timestamp: timestamp, &headers) { fields in
        guard isEarly else { return summary.add(fields, to: target, within: limit) }
        EarlyTimestamp.add(record.timestamp, to: fields) {
          summary.add($0, to: target, within: limit)
        }
      }
      guard summary.bytes <= limit else {
        throw .init(.messageTooLarge, "the batch takes more than \(limit) bytes in the log")
      }
    }
    if !records.isCanonical { summary.isFaithful = false }
    if let limit = rules.maxJobs { try checkJobs(all, atMost: limit) }
    return summary
  }

  /// The append checks them, too, but stops at the first invalid one.
  private mutating func checkJobs(_ all: KafkaRecordIterator, atMost limit: UInt64)
    throws(BatchRefusal)
  {
    var records: KafkaRecordIterator = all
    var badJobs: [KafkaProduceResponse.RecordError] = []
    var index: Int32 = 0
    while badJobs.count <= ProduceLimits.recordErrors, let record = try? records.next() {
      defer { index += 1 }
      guard !record.headers.isEmpty else { continue }
      record.withFields(timestamp: 0, &headers) { fields in
        guard let flaw = JobHeaders(fields.headers).flaw else { return }
        badJobs.append(
          .init {
            $0.batchIndex = index
            $0.batchIndexErrorMessage = "the queue refuses the job: \(flaw)"
          })
      }
    }
    guard badJobs.isEmpty else { throw BatchRefusal(badJobs: badJobs) }
    // Its client would repeat it for ever, as for a queue that is full.
    guard UInt64(index) <= limit else {
      throw .init(.messageTooLarge, "the batch has more jobs than the queue's limit of \(limit)")
    }
  }

  private mutating func noteTrace(in headers: KafkaRecord.Headers) {
    func value(_ name: String) -> UnsafeRawBufferPointer? {
      headers.first { name.isExactly($0.key) }?.value
    }
    guard traces.count < Self.maxTraces,
      var context = value("traceparent").flatMap({ TraceContext(parent: $0) }),
      context.isSampled, !traces.contains(where: { $0.traceID == context.traceID })
    else { return }
    if let state = value("tracestate") { context.setState(state) }
    traces.append(context)
  }
}
