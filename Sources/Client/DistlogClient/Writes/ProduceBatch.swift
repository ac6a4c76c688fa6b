internal import LogAPI
internal import Protobuf

/// A batch of records, serialized as one log.v1.ProduceRequest, which the server writes atomically.
///
/// `@unchecked Sendable`: only one thread at a time uses a batch. The caller fills it, then the event loop sends it.
package final class ProduceBatch: @unchecked Sendable {
  private var writer: WireWriter
  let log: String
  let isForDefaultLog: Bool
  /// Whether each record goes to the partition of its key.
  let isKeyed: Bool
  /// Whether the server is to refuse the batch unless its log is a queue, or is indexed and checks the batch's ids.
  private(set) var needsQueue: Bool = false
  /// Where the field with the log's name ends.
  private let nameEnd: Int
  package private(set) var count = 0
  /// Total size of the values, without keys and headers.
  package private(set) var valueBytes: UInt64 = 0
  /// The number of the batch's first record in error messages. The first record of the whole input has number 1.
  package var firstNumber: UInt64 = 0

  /// The offset that the first record must get; the server rejects the batch otherwise. nil for no check.
  package var expectedOffset: UInt64?
  package var guards: [Guard] = []

  private static let logField: UInt32 = 8
  private static let recordsField: UInt32 = 9

  /// - Parameter log: empty for the default log.
  package init(log: String, partitioner: Partitioner? = nil, capacity: Int = 4096) {
    self.log = log
    isKeyed = partitioner != nil
    isForDefaultLog = LogName.isDefault(log)
    writer = WireWriter(capacity: capacity)
    writer.string(Self.logField, LogName.inRequest(log, isKeyed: isKeyed, needsQueue: false))
    nameEnd = writer.count
    if let partitioner { writer.varint(16, UInt64(partitioner.message.rawValue)) }
  }

  package var isEmpty: Bool { count == 0 }

  /// Size of the serialized request.
  package var bytes: Int { writer.count }

  /// Appends a record. `headers` must be encoded with `encode(_:)`.
  package func append(
    value: UnsafeRawBufferPointer, key: UnsafeRawBufferPointer, timestamp: UInt64,
    headers: [UInt8]
  ) {
    let length =
      Self.size(of: value.count) + Self.size(of: key.count) + (timestamp == 0 ? 0 : 9)
      + headers.count
    writer.rawVarint(UInt64(Self.recordsField << 3 | 2))
    writer.rawVarint(UInt64(length))
    writer.bytes(1, value)
    writer.bytes(8, key)
    writer.fixed64(9, timestamp)
    if !headers.isEmpty { headers.withUnsafeBytes { writer.raw($0) } }
    count += 1
    valueBytes += UInt64(value.count)
  }

  package func requireQueue() {
    guard !exchange(&needsQueue, with: true) else { return }
    let rest: [UInt8] = writer.withUnsafeBytes { Array($0[nameEnd...]) }
    writer.truncate(to: 0)
    writer.string(Self.logField, LogName.inRequest(log, isKeyed: isKeyed, needsQueue: true))
    rest.withUnsafeBytes { writer.raw($0) }
  }

  package func append(_ record: Record) {
    if record.needsQueue { requireQueue() }
    appendFields(of: record)
  }

  /// Leaves the log's name, and so the positions of all earlier bytes, as they are.
  func appendFields(of record: Record) {
    var headers = Self.encode(record.headers)
    if record.hasEmptyKey || record.hasNullValue {
      var flags = LogAPI.Record()
      (flags.hasEmptyKey, flags.hasNullValue) = (record.hasEmptyKey, record.hasNullValue)
      headers += flags.serialized()
    }
    record.value.withUnsafeBytes { value in
      record.key.withUnsafeBytes { key in
        append(value: value, key: key, timestamp: record.timestamp, headers: headers)
      }
    }
  }

  /// Size of the request up to the last record, without the fields that `complete` adds; nil before `complete`.
  private var recordsEnd: Int?

  /// Adds the producer's id, the sequence number, the guards and the expected offset to the request. A retry must send the same
  /// bytes, so call this again only for a batch that is certainly not in the log.
  func complete(as producer: ProduceStream.Identity?, sequence: UInt64) {
    writer.truncate(to: recordsEnd ?? writer.count)
    recordsEnd = writer.count
    if let producer {
      writer.varint(10, producer.id)
      writer.varint(11, UInt64(producer.epoch))
      writer.varint(12, sequence)
    }
    for each in guards { writer.message(17, each.message) }
    guard let expectedOffset else { return }
    // Write the field even if it is 0: in a protobuf oneof, a missing field would mean "no expected offset".
    writer.varint(13, expectedOffset, always: true)
  }

  /// Two batches with the first and the second half of the records, and without conditions. They need no queue.
  package func halves(partitioner: Partitioner?) throws -> [ProduceBatch] {
    let records: [LogAPI.Record] = try ProduceRequest(serialized: writer.bytes()).records
    return [0..<count / 2, count / 2..<count].map { places in
      let half: ProduceBatch = ProduceBatch(log: log, partitioner: partitioner)
      half.writer.messages(Self.recordsField, Array(records[places]))
      (half.count, half.firstNumber) = (places.count, firstNumber + UInt64(places.lowerBound))
      half.valueBytes = records[places].reduce(0) { $0 + UInt64($1.value.count) }
      return half
    }
  }

  /// Encodes headers as fields of a log.v1.Record.
  package static func encode(_ headers: [Record.Header]) -> [UInt8] {
    guard !headers.isEmpty else { return [] }
    var writer = WireWriter()
    for header in headers {
      writer.nested(10) { inner in
        inner.string(1, header.name)
        inner.bytes(2, header.value)
        inner.bool(3, header.hasNullValue)
      }
    }
    return writer.bytes()
  }

  /// Upper bound for the bytes that a record adds to a request besides its value, key and headers.
  package static let overheadBytes = 32

  /// The maximum number of records that a server accepts in a request.
  package static let maxRecords = 10_000
  /// The maximum size of a request that a server accepts, in bytes.
  package static let maxBytes = 4 << 20

  /// Upper bound for the size of a record in a request.
  static func maxBytes(of record: Record) -> Int {
    record.headers.reduce(overheadBytes + record.value.count + record.key.count) {
      $0 + $1.name.utf8.count + $1.value.count + overheadBytes
    }
  }

  package func withUnsafeBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
    writer.withUnsafeBytes(body)
  }

  /// Finds the first record larger than `limit`. The size is that of value, key and headers, as the server counts it.
  package func firstRecord(over limit: Int) -> (number: UInt64, size: Int)? {
    withUnsafeBytes { bytes in
      var reader = WireReader(bytes)
      var number = firstNumber
      while let tag = try? reader.next() {
        guard case .length(Self.recordsField) = tag else {
          guard (try? reader.skip(tag)) != nil else { return nil }
          continue
        }
        guard let content = try? reader.content(), let size = Self.recordSize(content)
        else { return nil }
        if size > limit { return (number, size) }
        number += 1
      }
      return nil
    }
  }

  private static func recordSize(_ bytes: UnsafeRawBufferPointer) -> Int? {
    guard let view = try? RecordView(bytes), let headers = try? view.headers() else { return nil }
    return headers.reduce(view.value.count + view.key.count) {
      $0 + $1.name.utf8.count + $1.value.count
    }
  }

  /// The encoded size of a bytes field with a one-byte tag; 0 if the field is empty and therefore omitted.
  private static func size(of count: Int) -> Int {
    count == 0 ? 0 : 1 + Varint.size(UInt64(count)) + count
  }
}

extension LogName {
  /// How a write names its log. Servers that would ignore a partitioner, or the headers of a job, refuse the suffix.
  static func inRequest(_ log: String, isKeyed: Bool, needsQueue: Bool) -> String {
    guard isKeyed || needsQueue else { return log }
    return meant(by: log) + (needsQueue ? queueSuffix : KeyPartitioner.nameSuffix)
  }
}
