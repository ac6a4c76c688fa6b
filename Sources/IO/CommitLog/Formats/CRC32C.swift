import CPlatform

/// CRC-32C (Castagnoli; RFC 3720 appendix B.4), with CPU instructions where available.
package enum CRC32C {
  /// The checksum of `bytes`. For data in several buffers, `sum` is the result for the buffers before this one.
  package static func checksum(
    _ bytes: UnsafeRawBufferPointer, continuing sum: UInt32 = 0
  ) -> UInt32 {
    cplatform_crc32c(sum, bytes.baseAddress, bytes.count)
  }

  package static func checksum(_ bytes: [UInt8], continuing sum: UInt32 = 0) -> UInt32 {
    bytes.withUnsafeBytes { checksum($0, continuing: sum) }
  }

  /// CRC-32C without CPU instructions: the fallback, and the reference for tests.
  package static func portableChecksum(
    _ bytes: UnsafeRawBufferPointer, continuing sum: UInt32 = 0
  ) -> UInt32 {
    cplatform_crc32c_portable(sum, bytes.baseAddress, bytes.count)
  }

  /// The checksum of two buffers in a row, from the checksum of each and the size of the second.
  package static func combine(_ first: UInt32, _ second: UInt32, count: Int) -> UInt32 {
    // Each byte multiplies the sum before it by x^8. The highest bit stands for x^0.
    var (sum, factor, rest): (UInt32, UInt32, Int) = (first, 1 << 23, count)
    while rest > 0 {
      if rest & 1 == 1 { sum = product(sum, factor) }
      (factor, rest) = (product(factor, factor), rest >> 1)
    }
    return sum ^ second
  }

  /// Of two polynomials, modulo that of CRC-32C.
  private static func product(_ left: UInt32, _ right: UInt32) -> UInt32 {
    var (result, terms, shifted): (UInt32, UInt32, UInt32) = (0, left, right)
    while terms != 0 {
      if terms >> 31 == 1 { result ^= shifted }
      terms <<= 1
      shifted = shifted & 1 == 0 ? shifted >> 1 : (shifted >> 1) ^ 0x82f6_3b78
    }
    return result
  }
}
