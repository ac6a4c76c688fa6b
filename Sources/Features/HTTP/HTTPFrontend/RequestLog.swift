import GRPCWire
import HTTP1
import LogOperations
package import Logging
package import NIOCore

/// Logs requests when they end, with the same levels and fields as gRPC calls.
package struct RequestLog: Sendable {
  private let logger: Logger
  private let slow: TimeAmount?

  /// - Parameter slow: time after which a request is logged as slow; nil: never.
  package init(_ logger: Logger, slow: TimeAmount?) {
    self.logger = logger
    self.slow = slow
  }

  func ended(
    _ exchange: HTTPExchange, _ subject: String, _ status: Int, _ failure: OperationError?,
    took: TimeAmount, waitsOnPurpose: Bool, trace: TraceContext?
  ) {
    let isSlow = !waitsOnPurpose && slow.map { took > $0 } ?? false
    // What an operator should see: callers without the necessary rights, and defects of the server.
    let isNotable = [401, 403, 500].contains(status)
    let isLimit: Bool = [413, 429, 507].contains(status) || failure?.reason == .rateLimited
    let level: Logger.Level = isSlow ? .warning : isNotable || isLimit ? .info : .debug
    guard logger.logLevel <= level else { return }
    var metadata: Logger.Metadata = [
      "request_id": "\(exchange.request.id)",
      "method": "\(exchange.request.method) \(exchange.request.path)", "subject": "\(subject)",
      "peer": "\(exchange.client.address)", "code": .stringConvertible(status),
      "duration_ms": .stringConvertible(took.nanoseconds / 1_000_000),
    ]
    if let failure {
      metadata["error"] = "\(failure.message)"
      if let reason = failure.reason { metadata["reason"] = "\(reason)" }
    }
    if let trace {
      metadata["trace_id"] = "\(trace.traceIDText)"
      metadata["span_id"] = "\(trace.spanIDText)"
    }
    let ending: Logger.Message = isLimit ? "a call has reached a limit" : "a call ended"
    logger.log(level: level, isSlow ? "a call was slow" : ending, metadata: metadata)
  }
}
