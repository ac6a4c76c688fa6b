import CommitLog
import Compression
import GRPCWire
import KafkaWire
import LogGroup
import LogState
import Protobuf

/// Validates Kafka's record batches, and copies their records to an `AppendBatch`. Allocates nothing for a record.
struct BatchConverter: ~Copyable {
  /// In how many traces a batch appears at most.
  private static let maxTraces: Int = 16
  /// Byte position of the low half of a batch's attributes.
  private static let codecPosition = 22

  /// How far the last batch has expanded, or may have before it failed. Above the limit if that was the failure.
  private(set) var expandedBytes = 0
  /// The sampled contexts in the last batch's records, one for each trace.
  private(set) var traces: [TraceContext] = []
  /// Both decompressed and as it is stored.
  private let maxBatchBytes: Int
  private let isTracing: Bool
  /// `RecordFields.headers` of the current record.
  private var headers = WireWriter()

  init(maxBatchBytes: Int, isTracing: Bool) {
    (self.maxBatchBytes, self.isTracing) = (maxBatchBytes, isTracing)
  }

  static func isCompressed(_ batch: ArraySlice<UInt8>) -> Bool {
    (batch.dropFirst(codecPosition).first ?? 0) & 0x07 != 0
  }

  /// Adds the records to the open request of `target`. Returns the most bytes that they take in an entry.
  mutating func add(_ bytes: ArraySlice<UInt8>, _ rules: BatchRules, to target: AppendBatch)
    throws(BatchRefusal) -> (
      bytes: Int, stamp: ProducerStamp?
    )
  {
    (expandedBytes, traces) = (0, [])
    try rules.checkBatch(bytes: bytes.count)
    let batch: KafkaBatch
    do { batch = try KafkaBatch(bytes) { CRC32C.checksum($0) } } catch { throw BatchRefusal(error) }
    let stamp = try Self.stamp(of: batch)
    let payload = try decompressed(batch)
    let size = try payload.span.bytes.withUnsafeBytes { payload throws(BatchRefusal) in
      try copy(batch.records(in: payload), rules, to: target)
    }
    return (size, stamp)
  }

  private static func stamp(of batch: KafkaBatch) throws(BatchRefusal) -> ProducerStamp? {
    if batch.isControl { throw .init(.invalidRecord, "clients cannot write control batches") }
    if batch.isTransactional { throw .transactional }
    guard batch.producerId >= 0 else { return nil }
    guard batch.producerEpoch >= 0, batch.baseSequence >= 0 else {
      throw .init(.invalidRecord, "a batch with a producer id needs an epoch and a sequence number")
    }
    return ProducerStamp(
      id: UInt64(batch.producerId), epoch: UInt32(batch.producerEpoch),
      sequence: UInt64(batch.baseSequence))
  }

  private mutating func decompressed(_ batch: KafkaBatch) throws(BatchRefusal) -> ArraySlice<UInt8>
  {
    let codec: Codec
    switch batch.codec {
    case .none: return batch.payload
    case .gzip: codec = .gzip
    case .snappy: codec = .snappy
    case .lz4: codec = .lz4
    case .zstd: codec = .zstd
    }
    let (input, maxBytes) = (batch.payload, maxBatchBytes)
    do {
      let output = try input.span.bytes.withUnsafeBytes { input throws(DecompressionError) in
        try codec.decompress(input, maxBytes: maxBytes)
      }
      expandedBytes = output.count
      return output[...]
    } catch {
      expandedBytes = maxBytes
      guard case .tooLarge = error else { throw .init(.invalidRecord, "\(error)") }
      expandedBytes += 1
      throw .init(.messageTooLarge, "the batch expands to more than \(maxBytes) bytes")
    }
  }

  private mutating func copy(
    _ records: consuming KafkaRecordIterator, _ rules: BatchRules, to target: AppendBatch
  )
    throws(BatchRefusal) -> Int
  {
    let empty = UnsafeRawBufferPointer(start: nil, count: 0)
    var total = 0
    defer { expandedBytes = max(expandedBytes, total) }
    while true {
      let next: KafkaRecord?
      do { next = try records.next() } catch { throw BatchRefusal(error) }
      guard let record = next else { return total }
      let (value, key) = (record.value ?? empty, record.key ?? empty)
      let timestamp = try rules.nanoseconds(record.timestamp)
      try rules.checkRecord(bytes: value.count + key.count + Self.size(of: record.headers))
      if isTracing, !record.headers.isEmpty { noteTrace(in: record.headers) }
      encodeHeadersAndFlags(of: record)
      total += value.count + key.count + headers.count + ProduceLimits.bytesOfRecord
      guard total <= maxBatchBytes else {
        throw .init(
          .messageTooLarge, "the batch takes more than \(maxBatchBytes) bytes in the log")
      }
      headers.withUnsafeBytes {
        target.add(
          RecordFields(value: value, key: key, headers: $0, timestamp: timestamp, crc32c: 0))
      }
    }
  }

  @inline(__always)
  private static func size(of headers: KafkaRecord.Headers) throws(BatchRefusal) -> Int {
    guard headers.count <= ProduceLimits.headers else {
      throw .init(
        .invalidRecord,
        "a record has \(headers.count) headers; the limit is \(ProduceLimits.headers)")
    }
    var (size, rest) = (0, headers)
    while rest.count > 0, let header = rest.next() {
      size += header.key.count + (header.value?.count ?? 0)
    }
    return size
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

  /// The field numbers are those of log.v1.Record and log.v1.Header.
  @inline(__always)
  private mutating func encodeHeadersAndFlags(of record: KafkaRecord) {
    headers.removeAll()
    var rest = record.headers
    while rest.count > 0, let header = rest.next() {
      headers.nested(10) { writer in
        writer.bytes(1, header.key)
        if let value = header.value { writer.bytes(2, value) } else { writer.bool(3, true) }
      }
    }
    headers.bool(12, record.key?.isEmpty == true)
    headers.bool(13, record.value == nil)
  }
}
