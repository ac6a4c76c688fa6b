import CZstd

/// Zstandard frames (RFC 8878).
///
/// The output serves as the window, so the window size that a frame asks for allocates nothing.
enum Zstd: Decompressor {
  private static let magic: [UInt8] = [0x28, 0xb5, 0x2f, 0xfd]

  static func decompress(
    _ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
  ) throws(DecompressionError) -> Int? {
    try requireStandardFrames(input)
    let result = ZSTD_decompress(output.baseAddress, output.count, input.baseAddress, input.count)
    return ZSTD_getErrorCode(result) == ZSTD_error_dstSize_tooSmall ? nil : try size(result)
  }

  /// For valid input: one frame whose window has at most 128 MiB, the default limit of streaming decoders.
  static func isPortable(_ input: UnsafeRawBufferPointer) -> Bool {
    guard ZSTD_findFrameCompressedSize(input.baseAddress, input.count) == input.count else {
      return false
    }
    let isSingleSegment: Bool = input[4] & 0x20 != 0
    return isSingleSegment || input[5] <= (27 - 10) << 3
  }

  /// Keeps input away from the library's decoders for the formats that preceded the standard.
  private static func requireStandardFrames(_ input: UnsafeRawBufferPointer)
    throws(DecompressionError)
  {
    var rest = input
    while !rest.isEmpty {
      guard rest.starts(with: magic) else {
        throw .malformed(.zstd, "a frame lacks the magic number")
      }
      let frameBytes = try size(ZSTD_findFrameCompressedSize(rest.baseAddress, rest.count))
      rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst(frameBytes))
    }
  }

  private static func size(_ result: Int) throws(DecompressionError) -> Int {
    guard ZSTD_isError(result) == 0 else {
      throw .malformed(.zstd, String(cString: ZSTD_getErrorName(result)))
    }
    return result
  }
}
