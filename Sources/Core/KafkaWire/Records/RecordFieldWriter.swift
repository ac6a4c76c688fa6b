/// Writes the fields of a batch into memory that the caller has sized with `size(of:)`.
struct RecordFieldWriter {
  private let buffer: UnsafeMutableRawBufferPointer
  private(set) var position: Int

  init(_ buffer: UnsafeMutableRawBufferPointer, at position: Int) {
    self.buffer = buffer
    self.position = position
  }

  static func size(of value: Int) -> Int {
    (UInt.bitWidth - (zigzag(value) | 1).leadingZeroBitCount + 6) / 7
  }

  static func size(of bytes: UnsafeRawBufferPointer?) -> Int {
    guard let bytes else { return 1 }
    return size(of: bytes.count) + bytes.count
  }

  mutating func fixed<Value: FixedWidthInteger & BitwiseCopyable>(_ value: Value) {
    buffer.storeBytes(of: value.bigEndian, toByteOffset: position, as: Value.self)
    position += MemoryLayout<Value>.size
  }

  mutating func varint(_ value: Int) {
    var rest = Self.zigzag(value)
    while rest >= 0x80 {
      fixed(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    fixed(UInt8(rest))
  }

  mutating func bytes(_ bytes: UnsafeRawBufferPointer?) {
    guard let bytes else { return varint(-1) }
    varint(bytes.count)
    UnsafeMutableRawBufferPointer(rebasing: buffer[position...]).copyMemory(from: bytes)
    position += bytes.count
  }

  private static func zigzag(_ value: Int) -> UInt {
    UInt(bitPattern: (value << 1) ^ (value >> 63))
  }
}
