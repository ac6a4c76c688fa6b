extension [UInt8] {
  mutating func addVarint(_ value: UInt64) {
    var rest: UInt64 = value
    while rest >= 0x80 {
      append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    append(UInt8(truncatingIfNeeded: rest))
  }

  /// Short if `value` is near `base`, on either side.
  mutating func addVarint(_ value: UInt64, near base: UInt64) {
    let difference: Int64 = Int64(truncatingIfNeeded: value &- base)
    addVarint(UInt64(truncatingIfNeeded: difference << 1 ^ difference >> 63))
  }
}

/// Reads what `addVarint` has written. An invalid number reads as 0, and clears `isValid`.
struct VarintReader {
  private let bytes: UnsafeRawBufferPointer
  private(set) var position: Int
  private(set) var isValid: Bool = true

  init(_ bytes: UnsafeRawBufferPointer, at position: Int = 0) {
    (self.bytes, self.position) = (bytes, position)
  }

  var hasMore: Bool { isValid && position < bytes.count }

  /// The next bytes as they are; nil if there are fewer.
  mutating func take(_ count: Int) -> UnsafeRawBufferPointer? {
    guard isValid, count <= bytes.count - position else { return nil }
    position += count
    return UnsafeRawBufferPointer(rebasing: bytes[position - count..<position])
  }

  @inline(__always)
  mutating func number(atMost most: UInt64 = CountLimit.end) -> UInt64 {
    if let value = RecordFormat.readVarint(bytes, &position), value <= most { return value }
    isValid = false
    return 0
  }

  @inline(__always)
  mutating func number(near base: UInt64) -> UInt64 {
    let stored: UInt64 = number(atMost: .max)
    return base &+ (stored >> 1 ^ (0 &- (stored & 1)))
  }

  @inline(__always)
  mutating func number32() -> UInt32 { UInt32(number(atMost: 0xFFFF_FFFF)) }
}
