internal import Tracing

// Spans by OpenTelemetry's semantic conventions for messaging. They go to the tracer that the application has set up
// with swift-distributed-tracing; without one, nothing is recorded and no header is added.

extension Record {
  /// Runs `body` in the span `process`, which continues the trace of the record's producer.
  ///
  /// ```swift
  /// for try await record in try await client.consumer("billing") {
  ///   try await record.withSpan(cursor: "billing") { try await bill(record) }
  /// }
  /// ```
  ///
  /// If the task is in a span already, that is the parent, and the producer's span is only linked.
  ///
  /// - Parameters:
  ///   - log: the log's name; empty for the default log.
  ///   - cursor: the name of the consumer's cursor, if it has one.
  ///   - actor: the actor that runs `body`; by default the caller's.
  ///   - body: processes the record. An error that it throws is recorded in the span.
  public func withSpan<Value, Failure: Error>(
    log: String = "", cursor: String? = nil, isolation actor: isolated (any Actor)? = #isolation,
    _ body: () async throws(Failure) -> Value
  ) async throws(Failure) -> Value {
    var producer = InstrumentationContext.topLevel
    InstrumentationSystem.instrument.extract(headers, into: &producer, using: HeaderCarrier())
    let span = messagingSpan("process", .consumer, log: log, under: .current ?? producer)
    if !producer.isEmpty { span.addLink(SpanLink(context: producer, attributes: [:])) }
    span.attributes["messaging.consumer.group.name"] = cursor
    span.attributes["distlog.offset"] = Int64(clamping: offset)
    return try await span.run(isolation: actor, body)
  }

  /// This record with the trace context of the current task in its headers. One that has a context already keeps it.
  func withTraceContext() -> Record {
    let context = traceHeaders()
    guard !context.isEmpty, !headers.contains(where: { $0.name == "traceparent" }) else {
      return self
    }
    var record = self
    record.headers += context
    return record
  }
}

/// Runs `body`, which writes `count` records, in the span `send`.
func withSendSpan(
  log: String, count: Int, _ body: () async throws(DistlogError) -> Acknowledgement
) async throws(DistlogError) -> Acknowledgement {
  let span = messagingSpan("send", .producer, log: log, under: .current ?? .topLevel)
  span.attributes["messaging.batch.message_count"] = count
  return try await span.run(isolation: nil) { () throws(DistlogError) in
    let acknowledgement = try await body()
    span.attributes["distlog.offset"] = Int64(clamping: acknowledgement.offsets.lowerBound)
    return acknowledgement
  }
}

/// The trace context of the current task as gRPC metadata.
func traceMetadata() -> [(String, String)] {
  traceHeaders().map { ($0.name, String(decoding: $0.value, as: UTF8.self)) }
}

private func traceHeaders() -> [Record.Header] {
  guard let context = InstrumentationContext.current, !context.isEmpty else { return [] }
  var headers: [Record.Header] = []
  InstrumentationSystem.instrument.inject(context, into: &headers, using: HeaderCarrier())
  return headers
}

private func messagingSpan(
  _ operation: String, _ kind: SpanKind, log: String, under parent: InstrumentationContext
) -> any Tracing.Span {
  let log = log.isEmpty ? "default" : log
  let span = startSpan("\(operation) \(log)", context: parent, ofKind: kind)
  span.updateAttributes { attributes in
    attributes["messaging.system"] = "distlog"
    attributes["messaging.destination.name"] = log
    attributes["messaging.operation.name"] = operation
    attributes["messaging.operation.type"] = operation
  }
  return span
}

extension Tracing.Span {
  /// Runs `body` with this span as the current one, then ends the span. Unlike `withSpan`, it keeps the type of errors.
  fileprivate func run<Value, Failure: Error>(
    isolation actor: isolated (any Actor)?, _ body: () async throws(Failure) -> Value
  ) async throws(Failure) -> Value {
    defer { end() }
    let result = await InstrumentationContext.withValue(context, isolation: actor) {
      do throws(Failure) {
        return Result<Value, Failure>.success(try await body())
      } catch {
        attributes["error.type"] = (error as? DistlogError)?.reason ?? "\(type(of: error))"
        recordError(error)
        setStatus(SpanStatus(code: .error))
        return .failure(error)
      }
    }
    return try result.get()
  }
}

private struct HeaderCarrier: Injector, Extractor {
  func inject(_ value: String, forKey key: String, into headers: inout [Record.Header]) {
    // Other keys, such as `baggage`, may have data of users, which every consumer could then read.
    guard key == "traceparent" || key == "tracestate" else { return }
    headers.append(Record.Header(name: key, value: Array(value.utf8)))
  }

  func extract(key: String, from headers: [Record.Header]) -> String? {
    headers.first { $0.name == key }.map { String(decoding: $0.value, as: UTF8.self) }
  }
}
