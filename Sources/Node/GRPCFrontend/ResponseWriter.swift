import Protobuf

/// Writes the numbers and bytes of a protobuf message directly into a call's output buffer, for responses to Produce
/// and Consume. The buffer must have at least 12 bytes per number.
package struct ResponseWriter {
  private let base: UnsafeMutableRawPointer
  private let end: UnsafeMutableRawPointer
  private var place: UnsafeMutableRawPointer

  package init(_ buffer: UnsafeMutableRawBufferPointer) {
    guard let start = buffer.baseAddress else {
      preconditionFailure("the response buffer is empty")
    }
    (base, end, place) = (start, start + buffer.count, start)
  }

  package var count: Int { place - base }

  /// Writes a number. Omits the field if it is 0, as proto3 does.
  @inline(__always)
  mutating func varint(field: UInt64, _ value: UInt64) {
    guard value != 0 else { return }
    precondition(place + 12 <= end, "a response exceeds its buffer of \(end - base) bytes")
    place += Varint.write(field << 3, to: place)
    place += Varint.write(value, to: place)
  }

  /// Begins a nested message of this size.
  package mutating func length(field: UInt64, _ bytes: Int) {
    precondition(place + 12 <= end, "a response exceeds its buffer of \(end - base) bytes")
    place += Varint.write(field << 3 | 2, to: place)
    place += Varint.write(UInt64(bytes), to: place)
  }

  @inline(__always)
  mutating func fixed64(field: UInt64, _ value: UInt64) {
    guard value != 0 else { return }
    precondition(place + 10 <= end, "a response exceeds its buffer of \(end - base) bytes")
    place += Varint.write(field << 3 | 1, to: place)
    place.storeBytes(of: value.littleEndian, as: UInt64.self)
    place += 8
  }

  /// Omits the field if it is empty.
  mutating func bytes(field: UInt64, _ value: UnsafeRawBufferPointer) {
    guard !value.isEmpty else { return }
    length(field: field, value.count)
    bytes(value)
  }

  mutating func text(field: UInt64, _ value: String) {
    var value: String = value
    value.withUTF8 { bytes(field: field, UnsafeRawBufferPointer($0)) }
  }

  package mutating func bytes(_ bytes: UnsafeRawBufferPointer) {
    guard let source = bytes.baseAddress else { return }
    precondition(end - place >= bytes.count, "a response exceeds its buffer")
    place.copyMemory(from: source, byteCount: bytes.count)
    place += bytes.count
  }
}
