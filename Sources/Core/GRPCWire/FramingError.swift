/// Why a stream of bytes is not a valid sequence of gRPC messages.
package enum FramingError: Error, Equatable, Sendable {
  /// A message has the compressed flag, but the call has no `grpc-encoding`.
  case compressedWithoutEncoding
  /// A message has a flag other than 0 and 1.
  case unknownFlag(UInt8)
  /// A message is longer than the limit. No part of the message was buffered.
  case messageTooLarge(size: Int, limit: Int)

  /// The status that a call ends with after this error.
  package var status: Status {
    switch self {
    case .compressedWithoutEncoding:
      Status(.internal, "a message is flagged as compressed, but the call has no grpc-encoding")
    case .unknownFlag(let flag):
      Status(.internal, "a message has the invalid flag \(flag); only 0 and 1 are defined")
    case .messageTooLarge(let size, let limit):
      Status(
        reason: .messageTooLarge, "a message of \(size) bytes is over the limit of \(limit) bytes",
        metadata: [("limit", "\(limit)"), ("size", "\(size)")])
    }
  }
}
