/// Reads the fields of records in place. Their integers and lengths are zigzag varints.
struct RecordFieldReader {
  private let buffer: UnsafeRawBufferPointer
  private var position = 0
  /// Whether a varint was longer than its value needs.
  private(set) var hasPadding: Bool = false

  init(_ buffer: UnsafeRawBufferPointer) { self.buffer = buffer }

  var remaining: Int { buffer.count &- position }

  @inline(__always)
  mutating func byte() throws(KafkaWireError) -> UInt8 {
    guard remaining > 0 else { throw .truncated(needed: 1, remaining: 0) }
    defer { position &+= 1 }
    return buffer[position]
  }

  @inline(__always)
  mutating func varint() throws(KafkaWireError) -> Int {
    // Most have one or two bytes.
    let first: UInt8 = try byte()
    var zigzag: Int = Int(first)
    if first >= 0x80 {
      guard position < buffer.count, case let second = buffer[position], second &- 1 < 0x7f else {
        position -= 1
        return try longVarint()
      }
      zigzag = Int(first & 0x7f) | Int(second) &<< 7
      position &+= 1
    }
    return (zigzag &>> 1) ^ (0 &- (zigzag & 1))
  }

  @inline(__always)
  private mutating func longVarint() throws(KafkaWireError) -> Int {
    var zigzag: UInt = 0
    var shift: UInt = 0
    while true {
      let byte = try byte()
      guard shift < 63 || byte <= 1 else { throw .invalidVarint }
      zigzag |= UInt(byte & 0x7f) &<< shift
      if byte == 0, shift > 0 { hasPadding = true }
      if byte < 0x80 { return Int(zigzag >> 1) ^ -Int(zigzag & 1) }
      shift += 7
    }
  }

  @inline(__always)
  mutating func bytes() throws(KafkaWireError) -> UnsafeRawBufferPointer { try take(varint()) }

  @inline(__always)
  mutating func nullableBytes() throws(KafkaWireError) -> UnsafeRawBufferPointer? {
    let length = try varint()
    return length == -1 ? nil : try take(length)
  }

  @inline(__always)
  mutating func header() throws(KafkaWireError) -> KafkaHeader {
    try KafkaHeader(key: bytes(), value: nullableBytes())
  }

  @inline(__always)
  private mutating func take(_ length: Int) throws(KafkaWireError) -> UnsafeRawBufferPointer {
    guard length >= 0 else { throw .negativeLength(length) }
    guard length <= remaining else { throw .truncated(needed: length, remaining: remaining) }
    defer { position += length }
    return UnsafeRawBufferPointer(start: buffer.baseAddress?.advanced(by: position), count: length)
  }
}
