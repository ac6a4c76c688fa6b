/// Where a *frame* of a block begins: its place in the uncompressed bytes, and the offset of its first record.
package typealias FrameStart = (position: Int, offset: UInt64)
/// Where a frame is in the compressed bytes of its block, and its uncompressed size.
package typealias BlockFrame = (stored: Range<Int>, rawBytes: Int)

/// Compresses the blocks of packs. The server provides it, so that this library links no codec. Any thread may use it.
package protocol BlockCodec: Sendable {
  /// Returns the size of the result; nil if it does not fit. The same input gives the same result.
  /// - Parameter cuts: where the frames after the first one begin. A codec may compress each frame by itself.
  func compress(
    _ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer, cuts: [FrameStart]
  ) -> Int?
  /// Takes a whole block, or one of its frames. Returns false unless the result fills `target` exactly.
  func decompress(_ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer)
    -> Bool
  /// The only frame that can have the record with this offset; nil unless the block has several.
  /// - Parameter start: the first bytes of the block, which may be damaged.
  func frame(with offset: UInt64, after start: UnsafeRawBufferPointer) -> BlockFrame?
}
