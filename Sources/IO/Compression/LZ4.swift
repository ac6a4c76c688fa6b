import CLz4

/// LZ4 frames. Besides the output, the library holds two blocks of at most 4 MiB.
enum LZ4: Decompressor {
  /// For valid input: one frame of independent blocks, without a dictionary. The Java client reads no others.
  static func isPortable(_ input: UnsafeRawBufferPointer) -> Bool {
    guard input.count > 4, input.starts(with: [0x04, 0x22, 0x4d, 0x18]), input[4] & 0x21 == 0x20
    else { return false }
    func size(_ bytes: Int, if flag: UInt8) -> Int { input[4] & flag == 0 ? 0 : bytes }
    let (contentSize, blockChecksum, checksum): (Int, Int, Int) = (
      size(8, if: 0x08), size(4, if: 0x10), size(4, if: 0x04)
    )
    var position: Int = 7 + contentSize
    while position + 4 <= input.count {
      let block: UInt32 =
        input.loadUnaligned(fromByteOffset: position, as: UInt32.self).littleEndian & 0x7fff_ffff
      guard block > 0 else { return position + 4 + checksum == input.count }
      position += 4 + Int(block) + blockChecksum
    }
    return false
  }

  static func decompress(
    _ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
  ) throws(DecompressionError) -> Int? {
    var context: OpaquePointer?
    let code = LZ4F_createDecompressionContext(&context, UInt32(LZ4F_VERSION))
    precondition(LZ4F_isError(code) == 0, "liblz4 cannot be initialized: error \(code)")
    defer { LZ4F_freeDecompressionContext(context) }

    var (read, written) = (0, 0)
    while true {
      var (consumed, produced) = (input.count - read, output.count - written)
      let result = LZ4F_decompress(
        context, output.baseAddress?.advanced(by: written), &produced,
        input.baseAddress?.advanced(by: read), &consumed, nil)
      guard LZ4F_isError(result) == 0 else {
        throw .malformed(.lz4, String(cString: LZ4F_getErrorName(result)))
      }
      read += consumed
      written += produced
      // A call stops at the end of a frame (0), of the input or of the output.
      switch (result == 0, read == input.count) {
      case (true, true): return written
      case (true, false): continue
      case (false, true): throw .truncated(.lz4)
      case (false, false): return nil
      }
    }
  }
}
