package import CommitLog
package import Compression
package import KafkaWire

/// Turns Kafka's stored batches into the records that Produce would have made of them.
package struct KafkaBatchDecoder: BatchDecoder {
  package init() {}

  package func decode(
    _ bytes: UnsafeRawBufferPointer, maxBytes: Int, _ body: (RecordFields) -> Void
  ) throws {
    let batch: KafkaBatch = try KafkaBatch(Array(bytes)[...]) { CRC32C.checksum($0) }
    var headers: EncodedHeaders = EncodedHeaders()
    try batch.decompressed(maxBytes: maxBytes).bytes.withUnsafeBytes { payload in
      var records: KafkaRecordIterator = batch.records(in: payload)
      while let record = try records.next() {
        record.withFields(timestamp: KafkaRecord.storedTime(record.timestamp), &headers, body)
      }
    }
  }
}

extension KafkaBatch {
  /// The payload for `records(in:)`, and whether all clients can decompress it.
  package func decompressed(maxBytes: Int) throws(DecompressionError) -> (
    bytes: ArraySlice<UInt8>, isPortable: Bool
  ) {
    guard let format = codec.format else { return (payload, true) }
    let input: ArraySlice<UInt8> = payload
    let (bytes, isPortable): ([UInt8], Bool) = try input.span.bytes.withUnsafeBytes {
      input throws(DecompressionError) in
      try format.decode(input, maxBytes: maxBytes)
    }
    return (bytes[...], isPortable)
  }
}

extension KafkaRecord {
  /// A valid timestamp in nanoseconds. Never 0, which asks for the time of the append.
  package static func storedTime(_ milliseconds: Int64) -> UInt64 {
    max(1, UInt64(clamping: milliseconds) &* 1_000_000)
  }

  /// - Parameter encoded: memory for the headers.
  package func withFields(
    timestamp: UInt64, _ encoded: inout EncodedHeaders, _ body: (RecordFields) -> Void
  ) {
    let empty: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    var fields: RecordFields = RecordFields(
      value: value ?? empty, key: key ?? empty, headers: empty, timestamp: timestamp, crc32c: 0)
    guard headers.count > 0 || value == nil || key?.count == 0 else { return body(fields) }
    encoded.removeAll()
    var rest: Headers = headers
    while let header = rest.next() { encoded.add(header.key, header.value) }
    encoded.addFlags(hasEmptyKey: key?.count == 0, hasNullValue: value == nil)
    encoded.withUnsafeBytes {
      fields.headers = $0
      body(fields)
    }
  }
}
