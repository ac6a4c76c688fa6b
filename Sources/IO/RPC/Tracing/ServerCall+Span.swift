import GRPCWire
import NIOCore
package import Serving

/// The span of a call, by OpenTelemetry's semantic conventions for gRPC, version 1.45.
extension ServerCall {
  /// Status codes that count as errors of a server. The others are mistakes of the client.
  private static let serverErrors: [StatusCode] = [
    .unknown, .deadlineExceeded, .unimplemented, .internal, .unavailable, .dataLoss,
  ]

  /// Approximate memory of an open span, in bytes.
  private static let spanBytes = 2 << 10

  /// Sets `span` if the call is to be traced. Call this while the call starts: afterwards its metadata is gone.
  /// - Parameter server: the `host:port` at which clients reach this server.
  package func beginSpan(_ tracer: Tracer, server: String) {
    let context = TraceContext(
      parents: metadata.values("traceparent"), states: metadata.values("tracestate"))
    guard let parent = tracer.sample(context, of: subject), reserveMemory(Self.spanBytes) == nil
    else { return }
    let method = String(path.dropFirst())
    let span = tracer.span(method, .server, under: parent, from: startedAt.uptimeNanoseconds)
    span.set("rpc.system.name", "grpc")
    span.set("rpc.method", method)
    span.setAddress("server", server)
    span.set(subject: subject, address: connection.remoteAddress)
    self.span = span
  }

  func endSpan(_ status: Status) {
    guard let span else { return }
    span.set("rpc.status_code", status.code.name)
    if let reason = status.errorInfo()?.reason { span.set("distlog.reason", reason) }
    if Self.serverErrors.contains(status.code) { span.fail(status.code.name, status.message) }
    span.end(at: Tracer.now)
  }
}
