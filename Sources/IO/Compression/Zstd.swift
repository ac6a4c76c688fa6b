import CZstd

/// Zstandard frames (RFC 8878).
///
/// The output serves as the window, so the window size that a frame asks for allocates nothing.
package enum Zstd: Decompressor {
  private static let magic: [UInt8] = [0x28, 0xb5, 0x2f, 0xfd]
  private static let windowDescriptor: Int = 5

  static func decompress(
    _ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
  ) throws(DecompressionError) -> Int? {
    try requireStandardFrames(input)
    let result = ZSTD_decompress(output.baseAddress, output.count, input.baseAddress, input.count)
    return ZSTD_getErrorCode(result) == ZSTD_error_dstSize_tooSmall ? nil : try size(result)
  }

  /// For valid input: one frame whose window and output have at most 128 MiB, the default limit of streaming decoders.
  static func isPortable(_ input: UnsafeRawBufferPointer, outputBytes: Int) -> Bool {
    ZSTD_findFrameCompressedSize(input.baseAddress, input.count) == input.count
      && max(window(of: input) ?? 0, outputBytes) <= 1 << 27
  }

  /// Whether the window that a valid frame states is smaller than its output.
  ///
  /// `decompress` follows matches beyond that window. Whether a streaming decoder does depends on its build,
  /// so no trial proves that all of them can read the frame.
  package static func needsWiderWindow(_ frame: UnsafeRawBufferPointer, outputBytes: Int) -> Bool {
    window(of: frame).map { $0 < outputBytes } ?? false
  }

  /// Makes a frame that `needsWiderWindow` state one that covers its output. No match can reach beyond that.
  package static func widenWindow(_ frame: UnsafeMutableRawBufferPointer, outputBytes: Int) {
    let exponent: Int = Int.bitWidth - (outputBytes - 1).leadingZeroBitCount
    frame[windowDescriptor] = UInt8(exponent - 10) << 3
  }

  /// Nil for a single segment, whose window is its output.
  private static func window(of frame: UnsafeRawBufferPointer) -> Int? {
    guard frame[4] & 0x20 == 0 else { return nil }
    let base: Int = 1 << (10 + Int(frame[windowDescriptor] >> 3))
    return base + base / 8 * Int(frame[windowDescriptor] & 7)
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
