internal import GRPCWire
internal import LogAPI
internal import Protobuf
internal import RPC

/// Whether a write without an acknowledgement may be in the log.
///
/// `notWritten` is certain: the request never left this client, or a distlog server said that it wrote nothing. After
/// any other error, the write is `inDoubt`, because a proxy or this client may have created the error after the write.
enum Outcome: Equatable, Sendable {
  case notWritten
  case inDoubt

  /// The outcome of a failed unary call.
  init(of error: RPCError, requestBytes: Int) {
    switch error {
    case .connect: self = .notWritten
    case .cancelled, .limit: self = .inDoubt
    case .status(let status):
      self = Self.refuses(status, requestBytes: requestBytes) ? .notWritten : .inDoubt
    }
  }

  /// The outcome of the requests that had no response when their ProduceStream call ended.
  ///
  /// - Parameter wasProcessed: false if HTTP/2 reported that the server never processed the call (RFC 9113, 8.7).
  init(ofUnansweredBy status: Status, wasProcessed: Bool) {
    // The reason in `status` is about one request only. A separate field says whether the others were written.
    self = !wasProcessed || status.unansweredNotWritten ? .notWritten : .inDoubt
  }

  private static func refuses(_ status: Status, requestBytes: Int) -> Bool {
    guard let info = status.errorInfo() else { return refusingCodes.contains(status.code) }
    guard info.domain == Status.domain else { return false }
    // The reason may also be about a response that was too large for a proxy. Then the records may be in the log.
    if info.reason == .messageTooLarge {
      return info.metadata["limit"].flatMap { Int($0) }.map { $0 < requestBytes } ?? false
    }
    return ErrorReason(info.reason)?.row.isRefusal ?? false
  }

  /// Status codes that mean that the call never started, if no reason is given. A lost connection gives other codes.
  private static let refusingCodes: Set<StatusCode> = [
    .invalidArgument, .notFound, .unauthenticated, .unimplemented,
  ]
}
