/// Why data was not decompressed.
package enum DecompressionError: Error, Equatable, CustomStringConvertible {
  case tooLarge(maxBytes: Int)
  case malformed(Codec, String)

  static func truncated(_ codec: Codec) -> Self { .malformed(codec, "the data ends too early") }

  package var description: String {
    switch self {
    case .tooLarge(let maxBytes): "the data has more than \(maxBytes) bytes when decompressed"
    case .malformed(let codec, let reason): "invalid \(codec.rawValue) data: \(reason)"
    }
  }
}
