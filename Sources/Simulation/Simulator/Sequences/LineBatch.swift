import CommitLog
import Replication

/// The encoding of simulated producers' batches: a line for each record. A key stands before a tab; without a value, it is a tombstone.
struct LineBatch: BatchDecoder {
  private static let newline: UInt8 = 0x0A
  private static let tab: UInt8 = 0x09
  private static let bytesOfRecord: Int = 41

  /// Fills the open request of `target`, and returns the batch's size.
  static func add(_ records: [Record], to target: AppendBatch) -> Int {
    let lines: [[UInt8]] = records.map {
      $0.key.isEmpty && !$0.hasEmptyKey ? $0.value : $0.key + [tab] + $0.value
    }
    let bytes: [UInt8] = Array(lines.joined(separator: [newline]))
    let format: SentBatch.Format = .init(
      decodedBytes: UInt32(bytes.count + records.count * bytesOfRecord), codec: 0,
      hasAppendTime: true)
    bytes.withUnsafeBytes {
      target.add(SentBatch($0, format, count: records.count, maxTimestamp: 0))
    }
    return bytes.count
  }

  func decode(_ batch: UnsafeRawBufferPointer, maxBytes: Int, _ body: (RecordFields) -> Void) {
    for record in Self.records(in: Array(batch)) { record.withFields(body) }
  }

  static func records(in batch: [UInt8]) -> [Record] {
    batch.split(separator: newline).map { line in
      guard let end = line.firstIndex(of: tab) else { return Record(value: Array(line)) }
      var record: Record = Record(value: Array(line[(end + 1)...]), key: Array(line[..<end]))
      (record.hasEmptyKey, record.hasNullValue) = (record.key.isEmpty, record.value.isEmpty)
      return record
    }
  }
}
