/// A producer's record batch of format 2, whose header and checksum are valid.
package struct KafkaBatch: Sendable {
  package enum Codec: Int16, Sendable {
    case none, gzip, snappy, lz4, zstd
  }

  package static let headerBytes = 61
  static let magic: Int8 = 2
  /// The byte positions from which the batch's length and its checksum are computed.
  static let lengthStart = 12
  static let checksumStart = 21
  static let appendTimeFlag: UInt8 = 0x08
  private static let maxTimestampStart: Int = 35
  private static let producerStart: Int = 43

  package let baseOffset: Int64
  package let codec: Codec
  package let isTransactional: Bool
  package let isControl: Bool
  /// Whether an attribute besides the codec and `isTransactional` is set.
  package let hasFlags: Bool
  package let baseTimestamp: Int64
  package let maxTimestamp: Int64
  /// -1 unless the producer is idempotent.
  package let producerId: Int64
  package let producerEpoch: Int16
  package let baseSequence: Int32
  /// At least 1. Only iteration verifies it, so do not allocate by it.
  package let recordCount: Int
  /// The records, compressed with `codec`.
  package let payload: ArraySlice<UInt8>

  /// `bytes` must be exactly one batch, as in Produce from version 3. `checksum` computes CRC32C.
  package init(_ bytes: ArraySlice<UInt8>, checksum: (UnsafeRawBufferPointer) -> UInt32)
    throws(KafkaWireError)
  {
    var reader = KafkaReader(bytes)
    baseOffset = try reader.int64()
    let size = Int(try reader.int32()) + Self.lengthStart
    _ = try reader.int32()  // The leader epoch.
    let magic = try reader.int8()
    guard magic == Self.magic else { throw .unsupportedMagic(magic) }
    guard size == bytes.count else {
      throw .invalidBatch(
        "expected exactly one batch of \(size) bytes, but got \(bytes.count) bytes")
    }
    let stated = UInt32(bitPattern: try reader.int32())
    let computed = bytes.dropFirst(Self.checksumStart).withUnsafeBytes(checksum)
    guard stated == computed else { throw .wrongChecksum(stated: stated, computed: computed) }

    let attributes = try reader.int16()
    guard let codec = Codec(rawValue: attributes & 0x07) else {
      throw .unsupportedCodec(attributes & 0x07)
    }
    self.codec = codec
    isTransactional = attributes & 0x10 != 0
    isControl = attributes & 0x20 != 0
    hasFlags = attributes & ~0x17 != 0
    let offsetCount = Int(try reader.int32()) + 1
    baseTimestamp = try reader.int64()
    maxTimestamp = try reader.int64()
    producerId = try reader.int64()
    producerEpoch = try reader.int16()
    baseSequence = try reader.int32()
    recordCount = Int(try reader.int32())
    payload = try reader.take(reader.remaining)
    guard recordCount > 0, recordCount == offsetCount else {
      throw .invalidBatch("the batch states \(recordCount) records and \(offsetCount) offsets")
    }
  }

  /// The producer's fields and the record count of a batch, before it is validated; nil if it is too short.
  package static func producer(of bytes: ArraySlice<UInt8>) -> (
    id: Int64, epoch: Int16, sequence: Int32, count: Int32
  )? {
    var reader: KafkaReader = KafkaReader(bytes.dropFirst(producerStart))
    return try? (reader.int64(), reader.int16(), reader.int32(), reader.int32())
  }

  /// Before the batch is validated.
  package static func isCompressed(_ bytes: ArraySlice<UInt8>) -> Bool {
    (bytes.dropFirst(checksumStart + 1).first ?? 0) & 0x07 != 0
  }

  /// Sets the highest timestamp of an encoded batch, and renews its checksum.
  /// - Parameter isAppendTime: makes clients take it for all records.
  package static func stamp(
    _ batch: UnsafeMutableRawBufferPointer, _ timestamp: Int64, isAppendTime: Bool,
    checksum: (UnsafeRawBufferPointer) -> UInt32
  ) {
    if isAppendTime { batch[checksumStart + 1] |= appendTimeFlag }
    batch.storeBytes(of: timestamp.bigEndian, toByteOffset: maxTimestampStart, as: Int64.self)
    let sum: UInt32 = checksum(UnsafeRawBufferPointer(rebasing: batch[checksumStart...]))
    batch.storeBytes(of: sum.bigEndian, toByteOffset: checksumStart - 4, as: UInt32.self)
  }

  /// Iterates over the payload, which the caller has decompressed if necessary.
  package func records(in uncompressed: UnsafeRawBufferPointer) -> KafkaRecordIterator {
    KafkaRecordIterator(uncompressed, count: recordCount, baseTimestamp: baseTimestamp)
  }
}
