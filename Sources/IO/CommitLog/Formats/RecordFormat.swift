internal import Protobuf

/// The fields of a record as pointers to memory elsewhere; valid only as long as that memory.
@usableFromInline package struct RecordFields {
  @usableFromInline package var value: UnsafeRawBufferPointer
  @usableFromInline package var key: UnsafeRawBufferPointer
  /// The headers, encoded as field 10 of log.v1.Record, with tags and lengths. The flags for an empty key and a null value
  /// (fields 12 and 13) follow them, so records without flags pay nothing for those.
  @usableFromInline package var headers: UnsafeRawBufferPointer
  /// The record's time, ns since 1970; 0 = the time of the append.
  @usableFromInline package var timestamp: UInt64
  /// The producer's checksum of the record; 0 if there is none.
  @usableFromInline package var crc32c: UInt32

  @inlinable package init(
    value: UnsafeRawBufferPointer, key: UnsafeRawBufferPointer, headers: UnsafeRawBufferPointer,
    timestamp: UInt64, crc32c: UInt32
  ) {
    self.value = value
    self.key = key
    self.headers = headers
    self.timestamp = timestamp
    self.crc32c = crc32c
  }
}

/// Builds `RecordFields.headers`, in memory that serves one record after the other.
package struct EncodedHeaders: ~Copyable {
  private var writer: WireWriter = WireWriter()

  package init() {}

  package mutating func removeAll() { writer.removeAll() }

  package mutating func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer?) {
    writer.nested(10) { writer in
      writer.bytes(1, name)
      if let value { writer.bytes(2, value) } else { writer.bool(3, true) }
    }
  }

  /// After the last header.
  package mutating func addFlags(hasEmptyKey: Bool, hasNullValue: Bool) {
    writer.bool(12, hasEmptyKey)
    writer.bool(13, hasNullValue)
  }

  package func withUnsafeBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
    writer.withUnsafeBytes(body)
  }
}

/// The encoding of records in a frame's body: consecutive `records` fields (field 8) of log.v1.ConsumeResponse, in
/// proto3 encoding (Protos/log.proto). Stored records are sent to consumers as they are.
enum RecordFormat {
  static let tag: UInt8 = 0x42
  private static let valueTag: UInt8 = 0x0A
  private static let offsetTag: UInt8 = 0x10
  private static let termTag: UInt8 = 0x18
  private static let keyTag: UInt8 = 0x42
  private static let timestampTag: UInt8 = 0x49
  private static let checksumTag: UInt8 = 0x5D

  /// Maximum number of bytes that the encoding adds to a record's value, key and encoded headers (`RecordFields`).
  static let maxOverhead = 1 + 10 + (1 + 10) + (1 + 10) + (1 + 10) + (1 + 10) + 9 + 5

  @inline(__always)
  static func varintSize(_ value: UInt64) -> Int {
    // A byte takes seven bits, and 9 / 64 is close enough to a seventh.
    let highestBit: Int = (value | 1).leadingZeroBitCount ^ 63
    return (highestBit &* 9 &+ 73) >> 6
  }

  @inline(__always)
  static func writeVarint(
    _ value: UInt64, _ place: UnsafeMutableRawPointer
  ) -> UnsafeMutableRawPointer {
    var value = value
    var place = place
    while value >= 0x80 {
      place.storeBytes(of: UInt8(truncatingIfNeeded: value) | 0x80, as: UInt8.self)
      place += 1
      value >>= 7
    }
    place.storeBytes(of: UInt8(truncatingIfNeeded: value), as: UInt8.self)
    return place + 1
  }

  /// Reads the varint at `position` and advances `position`. Returns nil if the varint is truncated or too long.
  @inline(__always)
  static func readVarint(_ bytes: UnsafeRawBufferPointer, _ position: inout Int) -> UInt64? {
    guard position < bytes.count else { return nil }
    let first = bytes[position]
    if first < 0x80 {
      position += 1
      return UInt64(first)
    }
    return readLongVarint(bytes, &position)
  }

  private static func readLongVarint(
    _ bytes: UnsafeRawBufferPointer, _ position: inout Int
  ) -> UInt64? {
    var value: UInt64 = 0
    var shift: UInt64 = 0
    while position < bytes.count, shift < 70 {
      let byte = bytes[position]
      position += 1
      if shift == 63, byte > 1 { return nil }
      value |= UInt64(byte & 0x7F) << shift
      if byte < 0x80 { return value }
      shift += 7
    }
    return nil
  }

  @inline(__always)
  private static func writeBytes(
    _ tag: UInt8, _ bytes: UnsafeRawBufferPointer, _ place: UnsafeMutableRawPointer
  ) -> UnsafeMutableRawPointer {
    guard let base = bytes.baseAddress, bytes.count > 0 else { return place }
    place.storeBytes(of: tag, as: UInt8.self)
    let content = writeVarint(UInt64(bytes.count), place + 1)
    content.copyMemory(from: base, byteCount: bytes.count)
    return content + bytes.count
  }

  @inline(__always)
  private static func bytesSize(_ count: Int) -> Int {
    count == 0 ? 0 : 1 &+ varintSize(UInt64(count)) &+ count
  }

  /// Writes one record at `start` and returns its end. There must be space for its fields plus `maxOverhead`.
  @inline(__always)
  static func write(
    _ fields: RecordFields, offset: UInt64, term: UInt64, timestamp: UInt64,
    to start: UnsafeMutableRawPointer
  ) -> UnsafeMutableRawPointer {
    // The sum cannot overflow: there is space for it.
    var size: Int =
      bytesSize(fields.value.count) &+ bytesSize(fields.key.count) &+ fields.headers.count
    if offset != 0 { size &+= 1 &+ varintSize(offset) }
    if term != 0 { size &+= 1 &+ varintSize(term) }
    if timestamp != 0 { size &+= 9 }
    if fields.crc32c != 0 { size &+= 5 }
    start.storeBytes(of: tag, as: UInt8.self)
    var place = writeVarint(UInt64(truncatingIfNeeded: size), start + 1)
    place = writeBytes(valueTag, fields.value, place)
    if offset != 0 {
      place.storeBytes(of: offsetTag, as: UInt8.self)
      place = writeVarint(offset, place + 1)
    }
    if term != 0 {
      place.storeBytes(of: termTag, as: UInt8.self)
      place = writeVarint(term, place + 1)
    }
    place = writeBytes(keyTag, fields.key, place)
    if timestamp != 0 {
      place.storeBytes(of: timestampTag, as: UInt8.self)
      place.store64(timestamp, 1)
      place += 9
    }
    if let headers = fields.headers.baseAddress, fields.headers.count > 0 {
      place.copyMemory(from: headers, byteCount: fields.headers.count)
      place += fields.headers.count
    }
    if fields.crc32c != 0 {
      place.storeBytes(of: checksumTag, as: UInt8.self)
      place.store32(fields.crc32c, 1)
      place += 5
    }
    return place
  }

  /// The end of the record that starts at `position`; nil if no valid record starts there.
  @inline(__always)
  static func end(ofRecordAt position: Int, in body: UnsafeRawBufferPointer) -> Int? {
    guard position < body.count, body[position] == tag else { return nil }
    var next = position + 1
    guard let length = readVarint(body, &next), length <= UInt64(body.count - next) else {
      return nil
    }
    return next + Int(length)
  }

  /// The offset in the record that `write` has put at `position`; nil if none starts there.
  static func offset(ofRecordAt position: Int, in body: UnsafeRawBufferPointer) -> UInt64? {
    var next: Int = position + 1
    guard let end = end(ofRecordAt: position, in: body), readVarint(body, &next) != nil else {
      return nil
    }
    if next < end, body[next] == valueTag {
      next += 1
      guard let length = readVarint(body, &next), length <= end - next else { return nil }
      next += Int(length)
    }
    guard next < end, body[next] == offsetTag else { return 0 }
    next += 1
    return readVarint(body, &next)
  }

  /// The position of the record number `number` in `body`, counted from 0; nil if there is none.
  static func start(ofRecord number: Int, in body: UnsafeRawBufferPointer) -> Int? {
    var byte = 0
    for _ in 0..<number {
      guard let next = end(ofRecordAt: byte, in: body) else { return nil }
      byte = next
    }
    return byte
  }

  /// Finds how many whole records from `start` on fit the limits, at least one. Returns where they end, and their
  /// number.
  static func prefix(
    _ body: UnsafeRawBufferPointer, from start: Int, maxRecords: Int, maxBytes: Int
  ) -> (end: Int, count: Int) {
    var byte = start
    var count = 0
    while count < maxRecords, let next = end(ofRecordAt: byte, in: body),
      count == 0 || next - start <= maxBytes
    {
      let (first, size) = (byte, next - byte)
      byte = next
      count += 1
      // Records of the same size begin with the same tag and length. Passing those does not wait for each length to load.
      guard size >= 4, body[first + 1] & body[first + 2] < 0x80 else { continue }
      let mask: UInt32 = body[first + 1] < 0x80 ? 0xFFFF : 0xFF_FFFF
      func head(_ at: Int) -> UInt32 {
        UInt32(littleEndian: body.loadUnaligned(fromByteOffset: at, as: UInt32.self)) & mask
      }
      let (same, last) = (head(first), start + min(maxBytes, body.count - start) - size)
      while count < maxRecords, byte <= last, head(byte) == same {
        byte += size
        count += 1
      }
    }
    return (byte, count)
  }

  /// Decodes the record at `position` and moves `position` to after it. Returns nil if the record is invalid.
  static func read(_ body: UnsafeRawBufferPointer, _ position: inout Int) -> Record? {
    guard let end = end(ofRecordAt: position, in: body) else { return nil }
    var place = position + 1
    guard readVarint(body, &place) != nil else { return nil }
    position = end
    return try? Record(stored: UnsafeRawBufferPointer(rebasing: body[place..<end]))
  }

  /// Encodes a record's `RecordFields.headers`.
  static func headersAndFlags(of record: Record) -> [UInt8] {
    guard !record.headers.isEmpty || record.hasEmptyKey || record.hasNullValue else { return [] }
    var encoded: EncodedHeaders = EncodedHeaders()
    for header in record.headers {
      var name: String = header.name
      let isNull: Bool = header.hasNullValue && header.value.isEmpty
      name.withUTF8 { name in
        header.value.withUnsafeBytes {
          encoded.add(UnsafeRawBufferPointer(name), isNull ? nil : $0)
        }
      }
    }
    encoded.addFlags(
      hasEmptyKey: record.hasEmptyKey && record.key.isEmpty,
      hasNullValue: record.hasNullValue && record.value.isEmpty)
    return encoded.withUnsafeBytes { Array($0) }
  }
}

extension Record {
  /// - Parameter bytes: an encoded log.v1.Record. Skips unknown fields, which a later version may have written.
  fileprivate init(stored bytes: UnsafeRawBufferPointer) throws(ProtobufError) {
    self.init(value: [])
    var reader = WireReader(bytes)
    while let tag = try reader.next() {
      switch tag {
      case .length(1): value = try reader.byteArray()
      case .varint(2): offset = try reader.varint()
      case .varint(3): term = try reader.varint()
      case .length(8): key = try reader.byteArray()
      case .fixed64(9): timestamp = try reader.fixed64()
      case .length(10): headers.append(try Header(stored: reader.nested()))
      case .fixed32(11): crc32c = try reader.fixed32()
      case .varint(12): hasEmptyKey = try reader.bool()
      case .varint(13): hasNullValue = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }
}

extension Record.Header {
  fileprivate init(stored reader: consuming WireReader) throws(ProtobufError) {
    self.init(name: "", value: [])
    while let tag = try reader.next() {
      switch tag {
      case .length(1): name = String(decoding: try reader.content(), as: UTF8.self)
      case .length(2): value = try reader.byteArray()
      case .varint(3): hasNullValue = try reader.bool()
      default: try reader.skip(tag)
      }
    }
  }
}

extension RecordFormat {
  /// What is wrong with the records of a frame that has valid checksums; nil if they are valid.
  static func flaw(
    of header: FrameHeader, _ body: UnsafeRawBufferPointer, _ decoder: (any BatchDecoder)? = nil
  ) -> String? {
    guard header.kind.hasRecords else { return nil }
    guard let parts = header.parts(in: body) else {
      return "the header of a named log's records cannot be read"
    }
    return flaw(of: header.records(in: body))
      ?? parts.lazy.compactMap { flaw(of: $0, $0.content(in: body), decoder) }.first
  }

  /// Without a decoder, a batch counts as valid.
  static func flaw(
    of part: PartHeader, _ content: UnsafeRawBufferPointer, _ decoder: (any BatchDecoder)? = nil
  ) -> String? {
    guard part.batch == nil || decoder != nil else { return nil }
    do { return try part.withRecords(of: content, decoder, flaw(of:)) } catch { return error.what }
  }

  static func flaw(of run: RecordRun) -> String? {
    let body = run.bytes
    var place = 0
    var offset: UInt64 = run.firstOffset
    for later in (0..<UInt64(run.count)).reversed() {
      guard let record = read(body, &place) else {
        return "the record at offset \(offset) cannot be read"
      }
      guard (offset..<run.endOffset - later).contains(record.offset) else {
        return "the record at offset \(offset) contains the wrong offset \(record.offset)"
      }
      offset = record.offset + 1
    }
    return place == body.count
      ? nil : "\(body.count - place) bytes follow the last record of a frame"
  }
}
