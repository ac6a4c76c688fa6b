import GRPCWire
import LogOperations
import Serving

/// The span of an HTTP request for a record, by OpenTelemetry's semantic conventions for HTTP.
struct HTTPSpan {
  let span: Span

  /// Begins the span; nil if the request is not traced.
  /// - Parameters:
  ///   - headers: returns the values of a header.
  ///   - address: the client's `address:port`.
  ///   - start: when the request arrived, in nanoseconds of the monotonic clock.
  init?(
    _ service: LogService, method: String, route: String, path: String, usesTLS: Bool,
    headers: (_ name: String) -> [String], subject: String, address: String, start: UInt64
  ) {
    guard let tracer = service.core.tracer,
      let parent = tracer.sample(
        TraceContext(parents: headers("traceparent"), states: headers("tracestate")), of: subject)
    else { return nil }
    span = tracer.span("\(method) \(route)", .server, under: parent, from: start)
    span.set("http.request.method", method)
    span.set("http.route", route)
    span.set("url.path", path)
    span.set("url.scheme", usesTLS ? "https" : "http")
    span.set(subject: subject, address: address)
  }

  var context: TraceContext { span.context }

  func end(_ code: Int, _ failure: OperationError?) {
    span.set("http.response.status_code", code)
    if let reason = failure?.reason { span.set("distlog.reason", reason) }
    if code >= 500 { span.fail("\(code)", failure?.message ?? "") }
    span.end(at: Tracer.now)
  }
}
