/// Validates and returns the records of a batch, without allocating.
package struct KafkaRecordIterator {
  private var payload: RecordFieldReader
  private let count: Int
  private let baseTimestamp: Int64
  private var index = 0
  /// Whether the records so far have the offset deltas 0, 1, 2 and so on, no attributes, and the shortest varints.
  package private(set) var isCanonical: Bool = true

  init(_ payload: UnsafeRawBufferPointer, count: Int, baseTimestamp: Int64) {
    self.payload = RecordFieldReader(payload)
    self.count = count
    self.baseTimestamp = baseTimestamp
  }

  /// The batch is valid only once this has returned nil.
  package mutating func next() throws(KafkaWireError) -> KafkaRecord? {
    guard index < count else {
      if payload.remaining == 0 { return nil }
      throw .invalidBatch("\(payload.remaining) bytes follow the last record of the batch")
    }
    defer { index += 1 }
    do {
      return try record()
    } catch {
      throw .invalidRecord(index: index, reason: error.description)
    }
  }

  /// Skips valid records while they are within these limits, and have a value, no headers and no empty key. Faster than `next`,
  /// which continues with the first other record. Sizes are those of keys and values.
  package mutating func skipPlain(timestamps: ClosedRange<Int64>, maxBytes: Int)
    -> (count: Int, bytes: Int, maxTimestamp: Int64)
  {
    var skipped: (count: Int, bytes: Int, maxTimestamp: Int64) = (0, 0, -1)
    var rest: KafkaRecordIterator = self
    while rest.index < rest.count, let found = try? rest.record(), let value = found.value {
      let keyBytes: Int = found.key?.count ?? 0
      let bytes: Int = keyBytes + value.count
      guard keyBytes > 0 || found.key == nil, found.headers.isEmpty, bytes <= maxBytes,
        timestamps.contains(found.timestamp)
      else { break }
      skipped.count += 1
      skipped.bytes += bytes
      skipped.maxTimestamp = max(skipped.maxTimestamp, found.timestamp)
      rest.index += 1
      self = rest
    }
    return skipped
  }

  @inline(__always)
  private mutating func record() throws(KafkaWireError) -> KafkaRecord {
    var fields = RecordFieldReader(try payload.bytes())
    let attributes: UInt8 = try fields.byte()
    let (timestamp, hasWrapped) = baseTimestamp.addingReportingOverflow(Int64(try fields.varint()))
    let offsetDelta: Int = try fields.varint()
    let key = try fields.nullableBytes()
    let value = try fields.nullableBytes()
    let headerCount = try fields.varint()
    guard headerCount >= 0 else { throw .negativeLength(headerCount) }
    let headers = KafkaRecord.Headers(count: headerCount, fields: fields)
    for _ in 0..<headerCount {
      guard Self.isUTF8(try fields.header().key) else { throw .invalidUTF8 }
    }
    guard fields.remaining == 0 else {
      throw .invalidBatch("\(fields.remaining) bytes follow the headers")
    }
    if attributes != 0 || offsetDelta != index || hasWrapped || fields.hasPadding
      || payload.hasPadding
    {
      isCanonical = false
    }
    return KafkaRecord(timestamp: timestamp, key: key, value: value, headers: headers)
  }

  private static func isUTF8(_ bytes: UnsafeRawBufferPointer) -> Bool {
    bytes.allSatisfy { $0 < 0x80 }
      || !transcode(bytes.makeIterator(), from: UTF8.self, to: UTF32.self, stoppingOnError: true) {
        _ in
      }
  }
}
