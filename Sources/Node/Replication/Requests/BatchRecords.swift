package import CommitLog

/// An iterator over the records of a request in an `AppendBatch`. Valid until the batch is changed.
///
/// A record is stored as three lengths, checksum and timestamp, then the bytes of value, key and headers. A request may instead have
/// one `SentBatch`: eight bytes that begin with `batchMark`, the struct, and its bytes.
package struct BatchRecords {
  static let headerBytes = 24
  /// No value has this length.
  private static let batchMark: UInt32 = .max
  private static let batchHeaderBytes: Int = 8 + MemoryLayout<SentBatch>.stride

  private var place: UnsafeRawPointer
  /// Number of remaining records.
  package private(set) var count: Int

  init(at place: UnsafeRawPointer, count: Int) {
    self.place = place
    self.count = count
  }

  /// Unless this is nil, the records cannot be iterated.
  var batch: SentBatch? {
    guard count > 0, place.load(as: UInt32.self) == Self.batchMark else { return nil }
    var batch: SentBatch = place.load(fromByteOffset: 8, as: SentBatch.self)
    batch.bytes = UnsafeRawBufferPointer(
      start: place + Self.batchHeaderBytes, count: batch.bytes.count)
    return batch
  }

  package mutating func next() -> RecordFields? {
    guard count > 0 else { return nil }
    count -= 1
    let header = place
    place += Self.headerBytes
    func bytes(_ lengthAt: Int) -> UnsafeRawBufferPointer {
      let length = Int(header.load(fromByteOffset: lengthAt, as: UInt32.self))
      defer { place += length }
      return UnsafeRawBufferPointer(start: place, count: length)
    }
    let (value, key, headers) = (bytes(0), bytes(4), bytes(8))
    // Records are aligned, so that the next header can be read directly.
    place = place.alignedUp(toMultipleOf: 8)
    return RecordFields(
      value: value, key: key, headers: headers,
      timestamp: header.load(fromByteOffset: 16, as: UInt64.self),
      crc32c: header.load(fromByteOffset: 12, as: UInt32.self))
  }

  /// Each remaining record by itself.
  var singles: [BatchRecords] {
    var rest = self
    return (0..<count).map { _ in
      defer { _ = rest.next() }
      return BatchRecords(at: rest.place, count: 1)
    }
  }

  /// Reads a record from the start of `bytes`, and removes it there. Returns nil if there is no complete one. `bytes` must
  /// start at a multiple of 8, as the memory of an array does.
  static func read(from bytes: inout UnsafeRawBufferPointer) -> RecordFields? {
    guard bytes.count >= headerBytes, let start = bytes.baseAddress else { return nil }
    func length(_ position: Int) -> Int {
      Int(start.load(fromByteOffset: position, as: UInt32.self))
    }
    let size = (headerBytes + length(0) + length(4) + length(8) + 7) & ~7
    guard size <= bytes.count else { return nil }
    bytes = UnsafeRawBufferPointer(rebasing: bytes[size...])
    var records = BatchRecords(at: start, count: 1)
    return records.next()
  }

  /// Bytes that `write` needs for a record, including the padding after it.
  @inline(__always)
  static func bytes(of record: RecordFields) -> Int {
    (headerBytes + record.value.count + record.key.count + record.headers.count + 7) & ~7
  }

  static func bytes(of batch: SentBatch) -> Int { (batchHeaderBytes + batch.bytes.count + 7) & ~7 }

  static func write(_ batch: SentBatch, to header: UnsafeMutableRawPointer) {
    header.storeBytes(of: batchMark, as: UInt32.self)
    header.storeBytes(of: batch, toByteOffset: 8, as: SentBatch.self)
    UnsafeMutableRawBufferPointer(start: header + batchHeaderBytes, count: batch.bytes.count)
      .copyMemory(from: batch.bytes)
  }

  @inline(__always)
  static func write(_ record: RecordFields, to header: UnsafeMutableRawPointer) {
    header.storeBytes(of: UInt32(record.value.count), as: UInt32.self)
    header.storeBytes(of: UInt32(record.key.count), toByteOffset: 4, as: UInt32.self)
    header.storeBytes(of: UInt32(record.headers.count), toByteOffset: 8, as: UInt32.self)
    header.storeBytes(of: record.crc32c, toByteOffset: 12, as: UInt32.self)
    header.storeBytes(of: record.timestamp, toByteOffset: 16, as: UInt64.self)
    var place = header + headerBytes
    func add(_ bytes: UnsafeRawBufferPointer) {
      guard let source = bytes.baseAddress else { return }
      place.copyMemory(from: source, byteCount: bytes.count)
      place += bytes.count
    }
    add(record.value)
    add(record.key)
    add(record.headers)
  }
}
