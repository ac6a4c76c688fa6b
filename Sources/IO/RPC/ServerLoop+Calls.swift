import GRPCWire
import Logging
import NIOCore
import Serving

/// Counts and logs calls when they end.
extension ServerLoop {
  /// Counts an ended call and logs it if necessary.
  func countEnd(of call: ServerCall, _ status: Status) {
    let took = statistics.ended(call.route.position, status.code, since: call.startedAt)
    call.endSpan(status)
    let isSlow =
      configuration.slowCall.map { took > $0 } ?? false
      && call.shape == .unary && !call.waitsOnPurpose
    guard isSlow || logsCalls || status.code != .ok && Self.notable.contains(status.code) else {
      return
    }
    log(call, status, took, isSlow: isSlow)
  }

  /// Statuses that an operator should see: defects of the server, and callers without the necessary rights.
  private static let notable: [StatusCode] = [
    .unknown, .internal, .dataLoss, .permissionDenied, .unauthenticated,
  ]

  private func log(_ call: ServerCall, _ status: Status, _ took: TimeAmount, isSlow: Bool) {
    guard let logger = configuration.logger else { return }
    let level: Logger.Level =
      isSlow ? .warning : Self.notable.contains(status.code) ? .info : .debug
    var metadata: Logger.Metadata = [
      "request_id": "\(call.connection.remoteAddress)/\(call.streamID)", "method": "\(call.path)",
      "subject": "\(call.subject)", "peer": "\(call.connection.remoteAddress)",
      "code": "\(status.code)", "duration_ms": .stringConvertible(took.nanoseconds / 1_000_000),
    ]
    if status.code != .ok { metadata["error"] = "\(status.message)" }
    if let reason = status.errorInfo()?.reason { metadata["reason"] = "\(reason)" }
    if let context = call.span?.context {
      metadata["trace_id"] = "\(context.traceIDText)"
      metadata["span_id"] = "\(context.spanIDText)"
    }
    logger.log(level: level, isSlow ? "a call was slow" : "a call ended", metadata: metadata)
  }
}
