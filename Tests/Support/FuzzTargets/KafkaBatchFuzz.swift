import KafkaRecords
package import KafkaWire

/// Reads the input as a record batch, in any codec, and builds a batch of the same records.
package enum KafkaBatchFuzz {
  private static let maxBytes = 256 << 10

  static let seeds: [[UInt8]] = (1...4).map { count in
    var builder = KafkaBatchBuilder()
    Array("text".utf8).withUnsafeBytes { text in
      for index in 0..<count {
        builder.append(
          offset: Int64(index), timestamp: 1000, key: nil, value: text,
          headers: Array(repeating: KafkaHeader(key: text, value: text), count: index))
      }
    }
    return builder.finish { _ in 0 }
  }

  /// What a Fetch returns for the records of `batch`.
  package static func rebuild(_ batch: KafkaBatch, checksum: (UnsafeRawBufferPointer) -> UInt32)
    throws -> [UInt8]
  {
    var builder = KafkaBatchBuilder()
    try forEachRecord(of: batch) {
      builder.append(
        offset: Int64(builder.recordCount), timestamp: $0.timestamp, key: $0.key, value: $0.value,
        headers: Array($0.headers))
    }
    return builder.finish(checksum: checksum)
  }

  /// For each record the timestamp in decimal, the key, the value, and the headers' keys and values.
  package static func fields(of batch: KafkaBatch) throws -> [[[UInt8]?]] {
    var records: [[[UInt8]?]] = []
    try forEachRecord(of: batch) { record in
      var views = [record.key, record.value]
      for header in record.headers { views += [header.key, header.value] }
      records.append([Array("\(record.timestamp)".utf8)] + views.map { $0.map { Array($0) } })
    }
    return records
  }

  /// Corrects the length, and takes every checksum to be 0, so that changes reach the records.
  package static func parseLeniently(_ bytes: [UInt8]) throws(KafkaWireError) -> KafkaBatch {
    var bytes = bytes
    if bytes.count >= 21 {
      withUnsafeBytes(of: Int32(bytes.count - 12).bigEndian) {
        bytes.replaceSubrange(8..<12, with: $0)
      }
      bytes[17..<21] = [0, 0, 0, 0]
    }
    return try KafkaBatch(bytes[...]) { _ in 0 }
  }

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    _ = try? KafkaBatch(ArraySlice(input.rest)) { _ in 0 }
    guard let batch = try? parseLeniently(Array(input.rest)), let records = try? fields(of: batch)
    else { return }
    try require(
      records.count == batch.recordCount, "\(records.count) of \(batch.recordCount) records")
    let rebuilt = try? KafkaBatch(rebuild(batch) { _ in 0 }[...]) { _ in 0 }
    try require((try? rebuilt.map(fields)) == records, "a rebuilt batch has other records")
  }

  private static func forEachRecord(of batch: KafkaBatch, _ body: (KafkaRecord) -> Void) throws {
    let payload = try batch.decompressed(maxBytes: maxBytes).bytes
    precondition(payload.count <= maxBytes, "decompressed to \(payload.count) bytes")
    try payload.withUnsafeBytes {
      var records = batch.records(in: $0)
      while let record = try records.next() { body(record) }
    }
  }
}
