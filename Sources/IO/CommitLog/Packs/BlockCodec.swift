/// Compresses the blocks of packs. The server provides it, so that this library links no codec. Any thread may use it.
package protocol BlockCodec: Sendable {
  /// Returns the size of the result; nil if it does not fit. The same input gives the same result.
  func compress(_ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Int?
  /// Returns false unless the result fills `target` exactly.
  func decompress(_ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer)
    -> Bool
}
