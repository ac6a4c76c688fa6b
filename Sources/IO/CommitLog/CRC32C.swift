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

}
