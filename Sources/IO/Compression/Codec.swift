import Gzip

/// The compression formats of Kafka's record batches.
package enum Codec: String, CaseIterable, Sendable {
  case gzip, snappy, lz4, zstd

  /// Stops at `maxBytes` of output, whatever sizes the input states.
  package func decompress(_ input: UnsafeRawBufferPointer, maxBytes: Int) throws(DecompressionError)
    -> [UInt8]
  {
    guard !input.isEmpty else { throw .truncated(self) }
    switch self {
    case .gzip:
      switch Inflation.inflate(input, limit: maxBytes) {
      case .success(let output): return output
      case .failure(.tooLarge): throw .tooLarge(maxBytes: maxBytes)
      case .failure(.malformed(let reason)): throw .malformed(self, reason)
      }
    case .snappy: return try Snappy.decompress(input, maxBytes: maxBytes)
    case .lz4: return try LZ4.decompress(input, maxBytes: maxBytes)
    case .zstd: return try Zstd.decompress(input, maxBytes: maxBytes)
    }
  }
}
