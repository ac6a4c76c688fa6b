/// Validates and returns the records of a batch, without allocating.
package struct KafkaRecordIterator {
  private var payload: RecordFieldReader
  private let count: Int
  private let baseTimestamp: Int64
  private var index = 0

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

  private mutating func record() throws(KafkaWireError) -> KafkaRecord {
    var fields = RecordFieldReader(try payload.bytes())
    _ = try fields.byte()  // Attributes, of which none is defined.
    let timestamp = baseTimestamp &+ Int64(try fields.varint())
    _ = try fields.varint()  // The offset delta: the log assigns offsets in order.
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
    return KafkaRecord(timestamp: timestamp, key: key, value: value, headers: headers)
  }

  private static func isUTF8(_ bytes: UnsafeRawBufferPointer) -> Bool {
    bytes.allSatisfy { $0 < 0x80 }
      || !transcode(bytes.makeIterator(), from: UTF8.self, to: UTF32.self, stoppingOnError: true) {
        _ in
      }
  }
}
