import CSnappy

/// One raw Snappy block, as librdkafka sends, or blocks in the framing of Java's snappy-java.
enum Snappy: Decompressor {
  /// Java's header is this and two version numbers. Each block then follows its 32-bit length.
  private static let magic: [UInt8] = [0x82] + "SNAPPY".utf8 + [0]
  private static let headerBytes = 16
  private static let lengthBytes = 4

  static func expectedBytes(_ input: UnsafeRawBufferPointer) throws(DecompressionError) -> Int {
    var total = 0
    try forEachBlock(of: input) { block in
      var length = 0
      defer { total += length }
      return snappy_uncompressed_length(block.baseAddress, block.count, &length)
    }
    return total
  }

  static func decompress(
    _ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
  ) throws(DecompressionError) -> Int? {
    guard try expectedBytes(input) <= output.count else { return nil }
    var written = 0
    try forEachBlock(of: input) { block in
      var length = output.count - written
      defer { written += length }
      return snappy_uncompress(
        block.baseAddress, block.count, output.baseAddress?.advanced(by: written), &length)
    }
    return written
  }

  /// For valid input: a raw block, or blocks after a single header of version 1.
  static func isPortable(_ input: UnsafeRawBufferPointer) -> Bool {
    guard input.starts(with: magic) else { return true }
    var size: Int = headerBytes
    try? forEachBlock(of: input) { block in
      size += lengthBytes + block.count
      return SNAPPY_OK
    }
    return size == input.count && input.starts(with: magic + [0, 0, 0, 1, 0, 0, 0, 1])
  }

  private static func forEachBlock(
    of input: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer) -> snappy_status
  ) throws(DecompressionError) {
    var rest = input
    func take(_ count: Int) throws(DecompressionError) -> UnsafeRawBufferPointer {
      guard count <= rest.count else { throw .truncated(.snappy) }
      defer { rest = UnsafeRawBufferPointer(rebasing: rest[count...]) }
      return UnsafeRawBufferPointer(rebasing: rest[..<count])
    }

    let isFramed = input.starts(with: magic)
    while !rest.isEmpty {
      // Streams may be concatenated, each with its header.
      if rest.starts(with: magic) {
        _ = try take(headerBytes)
        continue
      }
      let count =
        isFramed ? Int(try take(lengthBytes).loadUnaligned(as: UInt32.self).bigEndian) : rest.count
      guard body(try take(count)) == SNAPPY_OK else {
        throw .malformed(.snappy, "a block is corrupt")
      }
    }
  }
}
