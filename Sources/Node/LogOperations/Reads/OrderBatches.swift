import Protobuf
import CommitLog
package import LogAPI
package import Replication

/// Consecutive records of one of several logs, or a report of missing ones. Its ranges are in `OrderBatches.bytes`.
package struct OrderBatch: Sendable {
  /// As they are stored.
  package fileprivate(set) var records: Range<Int> = 0..<0
  /// The log's name.
  package fileprivate(set) var log: Range<Int> = 0..<0
  /// Where to resume after this batch.
  package fileprivate(set) var position: Range<Int> = 0..<0
  package var logID: UInt64 = 0
  package var offsets: Range<UInt64> = 0..<0
  package var nextOffset: UInt64 = 0
  /// As in `ConsumeResponse`.
  package var history: UInt64 = 0
  package var partitions: UInt32 = 0
  /// Number of deleted records before these; 1 if they cannot be counted.
  package var lost: UInt64 = 0
  package var gap: OrderGap.Cause?

  init(
    logID: UInt64 = 0, offsets: Range<UInt64> = 0..<0, nextOffset: UInt64 = 0,
    partitions: UInt32 = 0, lost: UInt64, gap: OrderGap.Cause? = nil
  ) {
    (self.logID, self.offsets, self.nextOffset) = (logID, offsets, nextOffset)
    (self.partitions, self.lost, self.gap) = (partitions, lost, gap)
  }
}

/// The batches that one step of a read has found. Where logs are interleaved, nearly each record is a batch. So they share
/// one array of bytes, and none needs an allocation of its own.
package struct OrderBatches: Sendable {
  package internal(set) var all: [OrderBatch] = []
  package private(set) var bytes: [UInt8] = []

  package func log(of batch: OrderBatch) -> String {
    String(decoding: bytes[batch.log], as: UTF8.self)
  }

  /// Passes the record of a batch that has one to `body`.
  package func withRecord(of batch: OrderBatch, _ body: (RecordView) -> Void) {
    bytes[batch.records].withUnsafeBytes { records in
      for stored in StoredRecords(RecordRun(records, 0..<1)) {
        guard let record = RecordView(stored: stored.content) else {
          preconditionFailure("a verified record of \(log(of: batch)) is malformed")
        }
        body(record)
      }
    }
  }

  /// Passes each record of a batch to `body`, as an encoded log.v1.Record.
  func forEachRecord(of batch: OrderBatch, _ body: (UnsafeRawBufferPointer) -> Void) {
    bytes[batch.records].withUnsafeBytes { records in
      var reader = WireReader(records)
      while (try? reader.next()) != nil, let content = try? reader.content() { body(content) }
    }
  }

  /// The batch has no position yet.
  mutating func add(
    _ batch: OrderBatch, of log: String = "", records: UnsafeRawBufferPointer? = nil
  ) {
    var (batch, log): (OrderBatch, String) = (batch, log)
    batch.log = log.withUTF8 { store(UnsafeRawBufferPointer($0)) }
    if let records { batch.records = store(records) }
    all.append(batch)
  }

  /// Sets the position of the last batch, if there is one.
  mutating func resume(at position: OrderPosition, _ tokens: PositionTokens) {
    guard let last = all.indices.last else { return }
    let range: Range<Int> = tokens.withToken(of: position) { store($0) }
    all[last].position = range
  }

  /// For a step that fills `size` bytes. One with few batches does not need that much.
  mutating func reserveIfLong(bytes size: Int) {
    guard all.count == 16 else { return }
    bytes.reserveCapacity(size)
    all.reserveCapacity(16 * size / max(1, bytes.count))
  }

  private mutating func store(_ new: UnsafeRawBufferPointer) -> Range<Int> {
    let start: Int = bytes.count
    bytes.append(contentsOf: new.assumingMemoryBound(to: UInt8.self))
    return start..<bytes.count
  }
}
