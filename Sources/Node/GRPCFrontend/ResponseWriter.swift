import Protobuf

/// Writes the numbers and bytes of a protobuf message directly into a call's output buffer, for responses to Produce
/// and Consume. The buffer must have at least 12 bytes per number.
struct ResponseWriter {
  private let base: UnsafeMutableRawPointer
  private let capacity: Int
  private(set) var count = 0

  init(_ buffer: UnsafeMutableRawBufferPointer) {
    guard let base = buffer.baseAddress else { preconditionFailure("the response buffer is empty") }
    self.base = base
    capacity = buffer.count
  }

  /// Writes a number. Omits the field if it is 0, as proto3 does.
  mutating func varint(field: UInt64, _ value: UInt64) {
    guard value != 0 else { return }
    precondition(capacity - count >= 12, "a response exceeds its buffer of \(capacity) bytes")
    count += Varint.write(field << 3, to: base + count)
    count += Varint.write(value, to: base + count)
  }

  /// Begins a nested message of this size.
  mutating func length(field: UInt64, _ bytes: Int) {
    precondition(capacity - count >= 12, "a response exceeds its buffer of \(capacity) bytes")
    count += Varint.write(field << 3 | 2, to: base + count)
    count += Varint.write(UInt64(bytes), to: base + count)
  }

  mutating func fixed64(field: UInt64, _ value: UInt64) {
    guard value != 0 else { return }
    precondition(capacity - count >= 10, "a response exceeds its buffer of \(capacity) bytes")
    count += Varint.write(field << 3 | 1, to: base + count)
    (base + count).storeBytes(of: value.littleEndian, as: UInt64.self)
    count += 8
  }

  mutating func bytes(_ bytes: UnsafeRawBufferPointer) {
    guard let source = bytes.baseAddress else { return }
    precondition(capacity - count >= bytes.count, "a response exceeds its buffer")
    (base + count).copyMemory(from: source, byteCount: bytes.count)
    count += bytes.count
  }
}
