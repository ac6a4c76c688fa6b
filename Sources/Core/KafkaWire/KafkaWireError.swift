/// Why bytes are not a valid request or record batch.
package enum KafkaWireError: Error, Equatable, CustomStringConvertible {
  case truncated(needed: Int, remaining: Int)
  case negativeLength(Int)
  case invalidVarint
  case invalidUTF8
  case stringTooLong(Int)
  case tooManyElements(limit: Int)
  case unsupportedMagic(Int8)
  case unsupportedCodec(Int16)
  case wrongChecksum(stated: UInt32, computed: UInt32)
  case invalidBatch(String)
  case invalidRecord(index: Int, reason: String)

  /// What Produce answers for a batch with this error.
  package var errorCode: KafkaErrorCode {
    switch self {
    case .wrongChecksum: .corruptMessage
    case .unsupportedMagic: .unsupportedForMessageFormat
    case .unsupportedCodec: .unsupportedCompressionType
    case .truncated, .negativeLength, .invalidVarint, .invalidUTF8, .stringTooLong,
      .tooManyElements,
      .invalidBatch, .invalidRecord:
      .invalidRecord
    }
  }

  package var description: String {
    switch self {
    case .truncated(let needed, let remaining):
      "a field needs \(needed) bytes, but \(remaining) remain"
    case .negativeLength(let length): "a field has the length \(length)"
    case .invalidVarint: "a variable-length integer is too long"
    case .invalidUTF8: "a string is not UTF-8"
    case .stringTooLong(let length): "a string has \(length) bytes; the limit is \(Int16.max)"
    case .tooManyElements(let limit): "the request has more than \(limit) array elements"
    case .unsupportedMagic(let magic):
      "record format \(magic) is not supported; use format 2 (Kafka 0.11 or later)"
    case .unsupportedCodec(let codec): "compression codec \(codec) is unknown"
    case .wrongChecksum(let stated, let computed):
      "the batch states the checksum \(stated), but has \(computed)"
    case .invalidBatch(let reason): reason
    case .invalidRecord(let index, let reason): "record \(index) of the batch: \(reason)"
    }
  }
}
