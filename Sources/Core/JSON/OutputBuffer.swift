import TextFormats

/// A growable byte buffer that collects output for a single write.
package struct OutputBuffer: ~Copyable {
  @usableFromInline var memory: UnsafeMutableRawPointer
  @usableFromInline var capacity: Int
  @usableFromInline var used: Int = 0

  package init(capacity: Int = 64 << 10) {
    self.capacity = max(capacity, 64)
    memory = .allocate(byteCount: self.capacity, alignment: 16)
  }

  deinit { memory.deallocate() }

  @inlinable package var count: Int { used }

  package var isEmpty: Bool { count == 0 }

  package mutating func removeAll() { used = 0 }

  /// Removes all but the first `count` bytes.
  package mutating func truncate(to count: Int) {
    precondition((0...used).contains(count), "\(count) of \(used) bytes")
    used = count
  }

  @inlinable
  package borrowing func withUnsafeBytes<Result, Failure: Error>(
    _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
  ) throws(Failure) -> Result {
    try body(UnsafeRawBufferPointer(start: memory, count: used))
  }

  @inlinable @inline(__always)
  package mutating func append(_ bytes: UnsafeRawBufferPointer) {
    guard let source = bytes.baseAddress else { return }
    reserve(bytes.count)
    (memory + used).copyMemory(from: source, byteCount: bytes.count)
    used += bytes.count
  }

  @inlinable @inline(__always)
  package mutating func append(_ byte: UInt8) {
    reserve(1)
    memory.storeBytes(of: byte, toByteOffset: used, as: UInt8.self)
    used += 1
  }

  package mutating func append(_ text: String) {
    var text = text
    text.withUTF8 { append(UnsafeRawBufferPointer($0)) }
  }

  /// For text that is written with each record: it compiles to a few stores.
  @inlinable @inline(__always)
  package mutating func append(literal text: StaticString) {
    append(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
  }

  package mutating func append(bigEndian value: UInt32) {
    Swift.withUnsafeBytes(of: value.bigEndian) { append($0) }
  }

  package mutating func append(decimal value: UInt64) {
    var (digits, limit): (Int, UInt64) = (1, 10)
    while digits < 20, value >= limit { (digits, limit) = (digits &+ 1, limit &* 10) }
    append(atMost: digits) { target in
      target.storeDecimal(value, digits: digits)
      return digits
    }
  }

  /// Appends the text of `CalendarTime.format`.
  package mutating func append(time nanoseconds: UInt64) {
    append(atMost: CalendarTime.textBytes) { CalendarTime.write(nanoseconds, to: $0) }
  }

  package mutating func appendHex(_ bytes: UnsafeRawBufferPointer) {
    reserve(2 * bytes.count)
    for byte in bytes {
      append(Self.hexDigits[Int(byte >> 4)])
      append(Self.hexDigits[Int(byte & 15)])
    }
  }

  /// Appends bytes as padded base64 (RFC 4648 section 4), as the protobuf JSON form requires.
  package mutating func appendBase64(_ bytes: UnsafeRawBufferPointer) {
    let size: Int = Base64.paddedCount(of: bytes.count)
    append(atMost: size) { target in
      Base64.encode(bytes, into: UnsafeMutableRawBufferPointer(start: target, count: size))
      return size
    }
  }

  /// Appends the bytes that the text stands for. Appends nothing and returns false if it is not base64.
  package mutating func append(decodingBase64 text: UnsafeRawBufferPointer) -> Bool {
    let size: Int = Base64.space(toDecode: text.count)
    var written: Int?
    append(atMost: size) { target in
      written = Base64.decode(text, alphabet: .standard, into: .init(start: target, count: size))
      return written ?? 0
    }
    return written != nil
  }

  /// - Parameter write: gets memory of this size, and returns how many of its bytes to keep.
  @inline(__always)
  mutating func append(atMost size: Int, _ write: (UnsafeMutableRawPointer) -> Int) {
    reserve(size)
    let written: Int = write(memory + used)
    used += written
  }

  @inlinable @inline(__always)
  mutating func reserve(_ extra: Int) {
    if capacity &- used < extra { grow(by: extra) }
  }

  @usableFromInline @inline(never)
  mutating func grow(by extra: Int) {
    capacity = max(2 * capacity, used + extra)
    let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 16)
    larger.copyMemory(from: memory, byteCount: used)
    memory.deallocate()
    memory = larger
  }

  private static let hexDigits = Array("0123456789abcdef".utf8)
}

extension UnsafeMutableRawPointer {
  /// Stores a number that has at most so many digits, with leading zeros if it has fewer.
  @inline(__always)
  func storeDecimal(_ value: UInt64, digits: Int) {
    var (rest, place): (UInt64, Int) = (value, digits)
    while place >= 2 {
      let pair: UInt16 = UInt16(truncatingIfNeeded: rest % 100)
      (rest, place) = (rest / 100, place &- 2)
      let text: UInt16 = pair / 10 | (pair % 10) << 8 | 0x3030
      storeBytes(of: text.littleEndian, toByteOffset: place, as: UInt16.self)
    }
    if place == 1 { storeBytes(of: UInt8(truncatingIfNeeded: rest) | 0x30, as: UInt8.self) }
  }
}
