/// Builds one uncompressed batch of format 2 for Fetch, copying each record once.
package struct KafkaBatchBuilder: Sendable {
  /// The size of the finished batch: 0 without records.
  package private(set) var byteCount = 0
  package private(set) var recordCount = 0
  /// Invariant: byteCount <= storage.count.
  private var storage: [UInt8] = []
  private let capacity: Int
  private var baseOffset: Int64 = 0
  private var lastOffset: Int64 = 0
  private var baseTimestamp: Int64 = 0
  private var maxTimestamp: Int64 = .min

  /// The first record allocates `capacity` bytes. The batch may grow beyond them.
  package init(capacity: Int = 0) { self.capacity = capacity }

  /// Adds a record, unless the batch would then exceed `maxBytes`, and returns whether it did.
  ///
  /// Offsets must ascend. `timestamp` is in milliseconds.
  @discardableResult
  package mutating func append(
    offset: Int64, timestamp: Int64, key: UnsafeRawBufferPointer?, value: UnsafeRawBufferPointer?,
    headers: [KafkaHeader] = [], maxBytes: Int = .max
  ) -> Bool {
    typealias Writer = RecordFieldWriter
    precondition(recordCount == 0 || offset > lastOffset, "offset \(offset) after \(lastOffset)")
    if recordCount == 0 { (baseOffset, baseTimestamp) = (offset, timestamp) }
    let timestampDelta = Int(timestamp &- baseTimestamp)
    let offsetDelta = Int(offset - baseOffset)
    var length = 1 + Writer.size(of: timestampDelta) + Writer.size(of: offsetDelta)
    length += Writer.size(of: key) + Writer.size(of: value) + Writer.size(of: headers.count)
    for header in headers { length += Writer.size(of: header.key) + Writer.size(of: header.value) }
    let start = max(byteCount, KafkaBatch.headerBytes)
    let end = start + Writer.size(of: length) + length
    guard end <= maxBytes else { return false }
    if end > storage.count { grow(to: min(maxBytes, max(end, capacity, 2 * storage.count))) }

    storage.withUnsafeMutableBytes { buffer in
      var writer = Writer(buffer, at: start)
      writer.varint(length)
      writer.fixed(Int8(0))  // Attributes.
      writer.varint(timestampDelta)
      writer.varint(offsetDelta)
      writer.bytes(key)
      writer.bytes(value)
      writer.varint(headers.count)
      for header in headers {
        writer.bytes(header.key)
        writer.bytes(header.value)
      }
      precondition(writer.position == end, "a record ends at \(writer.position), not \(end)")
    }
    byteCount = end
    recordCount += 1
    lastOffset = offset
    maxTimestamp = max(maxTimestamp, timestamp)
    return true
  }

  /// Returns the batch and empties the builder. `checksum` computes CRC32C.
  package mutating func finish(
    leaderEpoch: Int32 = -1, checksum: (UnsafeRawBufferPointer) -> UInt32
  ) -> [UInt8] {
    guard recordCount > 0 else { return [] }
    var batch = exchange(&storage, with: [])
    batch.removeLast(batch.count - byteCount)
    batch.withUnsafeMutableBytes { buffer in
      var writer = RecordFieldWriter(buffer, at: KafkaBatch.checksumStart)
      writer.fixed(Int16(0))  // Attributes: uncompressed, with the producer's timestamps.
      writer.fixed(Int32(lastOffset - baseOffset))
      writer.fixed(baseTimestamp)
      writer.fixed(maxTimestamp)
      writer.fixed(Int64(-1))  // No producer id, epoch or sequence.
      writer.fixed(Int16(-1))
      writer.fixed(Int32(-1))
      writer.fixed(Int32(recordCount))

      writer = RecordFieldWriter(buffer, at: 0)
      writer.fixed(baseOffset)
      writer.fixed(Int32(byteCount - KafkaBatch.lengthStart))
      writer.fixed(leaderEpoch)
      writer.fixed(KafkaBatch.magic)
      writer.fixed(checksum(UnsafeRawBufferPointer(rebasing: buffer[KafkaBatch.checksumStart...])))
    }
    self = Self(capacity: capacity)
    return batch
  }

  /// The added bytes are not cleared: `finish` removes those that no record has overwritten.
  private mutating func grow(to size: Int) {
    storage = Array(unsafeUninitializedCapacity: size) { buffer, count in
      _ = buffer.initialize(fromContentsOf: storage[..<byteCount])
      count = size
    }
  }
}
