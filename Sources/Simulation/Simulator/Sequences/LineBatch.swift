import CommitLog
import LogGroup

/// The encoding of simulated producers' batches: the values, as lines.
struct LineBatch: BatchDecoder {
  private static let newline: UInt8 = 0x0A
  private static let bytesOfRecord: Int = 41

  /// Fills the open request of `target`, and returns the batch's size.
  static func add(_ records: [Record], to target: AppendBatch) -> Int {
    let bytes: [UInt8] = Array(records.map(\.value).joined(separator: [newline]))
    let format: SentBatch.Format = .init(
      decodedBytes: UInt32(bytes.count + records.count * bytesOfRecord), codec: 0,
      hasAppendTime: true)
    bytes.withUnsafeBytes {
      target.add(SentBatch($0, format, count: records.count, maxTimestamp: 0))
    }
    return bytes.count
  }

  func decode(_ batch: UnsafeRawBufferPointer, maxBytes: Int, _ body: (RecordFields) -> Void) {
    for line in batch.split(separator: Self.newline) { Record(value: Array(line)).withFields(body) }
  }
}
