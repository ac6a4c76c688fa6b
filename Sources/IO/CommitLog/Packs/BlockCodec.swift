/// Consecutive frames of a block: where they are in its compressed and in its uncompressed bytes.
package typealias BlockFrames = (stored: Range<Int>, raw: Range<Int>)

/// Compresses the blocks of packs. The server provides it, so that this library links no codec. Any thread may use it.
package protocol BlockCodec: Sendable {
  /// Returns the size of the result; nil if it does not fit. The same input gives the same result.
  /// - Parameter frameBytes: if there are more bytes, a codec may compress so many at a time, as a *frame*.
  func compress(
    _ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer, frameBytes: Int
  ) -> Int?
  /// Takes a whole block, or some of its frames. Returns false unless the result fills `target` exactly.
  func decompress(_ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer)
    -> Bool
  /// The frames that have these uncompressed bytes; nil unless the block has several. The last one may be shorter than this says.
  /// - Parameter start: the first bytes of the block, which may be damaged.
  func frames(with wanted: Range<Int>, after start: UnsafeRawBufferPointer) -> BlockFrames?
}
