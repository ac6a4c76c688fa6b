// Reads and writes little-endian integers at any alignment.

extension UnsafeRawPointer {
  @inline(__always)
  func little16(_ position: Int) -> UInt16 {
    UInt16(littleEndian: loadUnaligned(fromByteOffset: position, as: UInt16.self))
  }

  @inline(__always)
  func little32(_ position: Int) -> UInt32 {
    UInt32(littleEndian: loadUnaligned(fromByteOffset: position, as: UInt32.self))
  }

  @inline(__always)
  func little64(_ position: Int) -> UInt64 {
    UInt64(littleEndian: loadUnaligned(fromByteOffset: position, as: UInt64.self))
  }
}

extension UnsafeMutableRawPointer {
  @inline(__always)
  func store16(_ value: UInt16, _ position: Int) {
    storeBytes(of: value.littleEndian, toByteOffset: position, as: UInt16.self)
  }

  @inline(__always)
  func store32(_ value: UInt32, _ position: Int) {
    storeBytes(of: value.littleEndian, toByteOffset: position, as: UInt32.self)
  }

  @inline(__always)
  func store64(_ value: UInt64, _ position: Int) {
    storeBytes(of: value.littleEndian, toByteOffset: position, as: UInt64.self)
  }
}

/// Encodes numbers and ids one by one, for file headers. Too slow for frames.
@usableFromInline package struct LittleEndianWriter {
  @usableFromInline package var bytes: [UInt8] = []

  package init() {}

  @inlinable package mutating func add<Number: FixedWidthInteger>(_ number: Number) {
    withUnsafeBytes(of: number.littleEndian) { bytes.append(contentsOf: $0) }
  }

  /// The bytes, after a magic number and their checksum.
  func sealed(magic: UInt32) -> [UInt8] {
    var start: LittleEndianWriter = LittleEndianWriter()
    start.add(magic)
    start.add(CRC32C.checksum(bytes))
    return start.bytes + bytes
  }

  package mutating func add(_ id: UniqueID) {
    // Most significant byte first, as in the text of a UUID.
    withUnsafeBytes(of: id.high.bigEndian) { bytes.append(contentsOf: $0) }
    withUnsafeBytes(of: id.low.bigEndian) { bytes.append(contentsOf: $0) }
  }
}

/// Decodes what `LittleEndianWriter` encoded. The caller must make sure that there are enough bytes.
package struct LittleEndianReader {
  private var rest: ArraySlice<UInt8>

  package init(_ bytes: ArraySlice<UInt8>) { rest = bytes }

  package mutating func number<Number: FixedWidthInteger>(_ type: Number.Type = Number.self)
    -> Number
  {
    var value: Number = 0
    withUnsafeMutableBytes(of: &value) { $0.copyBytes(from: rest.prefix($0.count)) }
    rest = rest.dropFirst(MemoryLayout<Number>.size)
    return Number(littleEndian: value)
  }

  package mutating func id() -> UniqueID {
    let high: UInt64 = number()
    let low: UInt64 = number()
    return UniqueID(high: high.byteSwapped, low: low.byteSwapped)
  }
}
