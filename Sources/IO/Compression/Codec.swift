import Gzip

/// The compression formats of Kafka's record batches.
package enum Codec: String, CaseIterable, Sendable {
  case gzip, snappy, lz4, zstd

  /// Stops at `maxBytes` of output, whatever sizes the input states.
  /// `isPortable` says that the input is one stream without options that some of Kafka's clients cannot read.
  package func decode(_ input: UnsafeRawBufferPointer, maxBytes: Int)
    throws(DecompressionError)
    -> (bytes: [UInt8], isPortable: Bool)
  {
    guard !input.isEmpty else { throw .truncated(self) }
    switch self {
    case .gzip:
      var members: Int = 1
      switch Inflation.inflate(input, limit: maxBytes, members: &members) {
      // The magic number, the method, and no optional fields.
      case .success(let output):
        return (output, members == 1 && input.starts(with: [0x1f, 0x8b, 8, 0]))
      case .failure(.tooLarge): throw .tooLarge(maxBytes: maxBytes)
      case .failure(.malformed(let reason)): throw .malformed(self, reason)
      }
    case .snappy:
      return (try Snappy.decompress(input, maxBytes: maxBytes), Snappy.isPortable(input))
    case .lz4: return (try LZ4.decompress(input, maxBytes: maxBytes), LZ4.isPortable(input))
    case .zstd:
      let output: [UInt8] = try Zstd.decompress(input, maxBytes: maxBytes)
      return (output, Zstd.isPortable(input, outputBytes: output.count))
    }
  }
}
