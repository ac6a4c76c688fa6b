import CZstd
import Glibc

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
  static func isPortable(_ input: UnsafeRawBufferPointer, _ output: [UInt8]) -> Bool {
    guard ZSTD_findFrameCompressedSize(input.baseAddress, input.count) == input.count else {
      return false
    }
    let isSingleSegment: Bool = input[4] & 0x20 != 0
    guard !isSingleSegment else { return true }
    guard input[5] <= (27 - 10) << 3 else { return false }
    let window: Int = 1 << (10 + Int(input[5] >> 3))
    return output.count <= window || streams(input, to: output)
  }

  /// Whether a decoder that keeps only the stated window gets the same bytes. `decompress` also follows matches beyond it.
  private static func streams(_ input: UnsafeRawBufferPointer, to expected: [UInt8]) -> Bool {
    guard let stream = ZSTD_createDStream() else { return false }
    defer { ZSTD_freeDStream(stream) }
    var source: ZSTD_inBuffer = .init(src: input.baseAddress, size: input.count, pos: 0)
    var rest: ArraySlice<UInt8> = expected[...]
    // No larger than the smallest window, or the library would decode in one pass.
    return withUnsafeTemporaryAllocation(byteCount: 1 << 10, alignment: 1) { step in
      while let start = step.baseAddress {
        var target: ZSTD_outBuffer = .init(dst: start, size: step.count, pos: 0)
        let result: Int = ZSTD_decompressStream(stream, &target, &source)
        guard ZSTD_isError(result) == 0, target.pos <= rest.count,
          rest.withUnsafeBytes({
            memcmp($0.baseAddress ?? UnsafeRawPointer(start), start, target.pos)
          }) == 0
        else { break }
        rest = rest.dropFirst(target.pos)
        if result == 0 || target.pos == 0 { return result == 0 && rest.isEmpty }
      }
      return false
    }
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
