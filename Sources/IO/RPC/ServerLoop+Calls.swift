import GRPCWire
import Logging
import NIOCore
import Serving

/// Counts and logs calls when they end.
extension ServerLoop {
  /// Counts an ended call and logs it if necessary.
  func countEnd(of call: ServerCall, _ status: Status) {
    let took = statistics.ended(call.route.position, status.code, since: call.startedAt)
    if call.span != nil { call.endSpan(status) }
    let isSlow =
      configuration.slowCall.map { took > $0 } ?? false
      && call.shape == .unary && !call.waitsOnPurpose
    guard isSlow || logsCalls || status.code != .ok && Self.isNotable(status) else {
      return
    }
    log(call, status, took, isSlow: isSlow)
  }

  /// Statuses that an operator should see: defects of the server, and callers without the necessary rights.
  private static let notable: [StatusCode] = [
    .unknown, .internal, .dataLoss, .permissionDenied, .unauthenticated,
  ]

  private static func isNotable(_ status: Status) -> Bool {
    notable.contains(status.code) || isLimit(status)
  }

  private static func isLimit(_ status: Status) -> Bool {
    status.code == .resourceExhausted
      || status.code == .aborted && status.errorInfo()?.reason.hasSuffix("_STALLED") == true
  }

  private func log(_ call: ServerCall, _ status: Status, _ took: TimeAmount, isSlow: Bool) {
    guard let logger = configuration.logger else { return }
    let level: Logger.Level =
      isSlow ? .warning : Self.isNotable(status) ? .info : .debug
    var metadata: Logger.Metadata = [
      "request_id": "\(call.connection.remoteAddress)/\(call.streamID)", "method": "\(call.path)",
      "subject": "\(call.subject)", "peer": "\(call.connection.remoteAddress)",
      "code": "\(status.code)", "duration_ms": .stringConvertible(took.nanoseconds / 1_000_000),
    ]
    if let bridge = call.owner?.bridge { metadata["request_id"] = "\(bridge.requestID)" }
    if status.code != .ok { metadata["error"] = "\(status.message)" }
    if let reason = status.errorInfo()?.reason { metadata["reason"] = "\(reason)" }
    if let context = call.span?.context {
      metadata["trace_id"] = "\(context.traceIDText)"
      metadata["span_id"] = "\(context.spanIDText)"
    }
    // A message of its own, so that a flood of these does not displace denials.
    let ending: Logger.Message =
      Self.isLimit(status) ? "a call has reached a limit" : "a call ended"
    logger.log(level: level, isSlow ? "a call was slow" : ending, metadata: metadata)
  }
}
