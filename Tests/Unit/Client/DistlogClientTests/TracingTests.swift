import InMemoryTracing
import TestSupport
import Testing
import Tracing

@testable import DistlogClient

/// Puts the ids of an `InMemoryTracer` into the headers of W3C Trace Context, and adds baggage.
private struct W3CTracer: Tracer {
  let spans: InMemoryTracer
  private static let names = [
    InMemoryTracer.traceIDKey: "traceparent", InMemoryTracer.spanIDKey: "tracestate",
  ]

  private struct Headers: Injector, Extractor {
    func inject(_ value: String, forKey key: String, into headers: inout [String: String]) {
      headers[key] = value
    }

    func extract(key: String, from headers: [String: String]) -> String? { headers[key] }
  }

  func inject<Inject: Injector>(
    _ context: InstrumentationContext, into carrier: inout Inject.Carrier, using injector: Inject
  ) {
    var headers = ["baggage": "user=alice"]
    spans.inject(context, into: &headers, using: Headers())
    for (key, value) in headers {
      injector.inject(value, forKey: Self.names[key] ?? key, into: &carrier)
    }
  }

  func extract<Extract: Extractor>(
    _ carrier: Extract.Carrier, into context: inout InstrumentationContext, using extractor: Extract
  ) {
    let headers = Self.names.compactMapValues { extractor.extract(key: $0, from: carrier) }
    spans.extract(headers, into: &context, using: Headers())
  }

  func startSpan(
    _ name: String, context: @autoclosure () -> InstrumentationContext, ofKind kind: SpanKind,
    at instant: @autoclosure () -> some TracerInstant, function: String, file: String, line: UInt
  ) -> InMemorySpan {
    spans.startSpan(
      name, context: context(), ofKind: kind, at: instant(), function: function, file: file,
      line: line)
  }

  func forceFlush() {}
}

extension RealServerTests {
  @Suite struct TracingTests {
    @Test func `a record carries its producer's trace to the span of its consumer`() async throws {
      let server = try await RealServer()
      let client = try server.client()
      let tracer = InMemoryTracer()
      var options = ConsumeOptions()
      options.stop = .end
      try await client.produce([ClientRecord("without a tracer")])
      try await withTracer(W3CTracer(spans: tracer)) {
        try await client.produce([ClientRecord("alone")])
        let producer = try await client.producer()
        try await withSpan("order") { _ in _ = try await producer.send(ClientRecord("streamed")) }
        try await producer.finish()
        for try await record in client.consume(options) {
          #expect(
            record.headers.map(\.name).sorted()
              == (record.offset == 0 ? [] : ["traceparent", "tracestate"]))
          await record.withSpan(cursor: "billing") { withSpan("work") { _ in } }
        }
      }
      let spans = Dictionary(grouping: tracer.finishedSpans, by: \.operationName)
      let (send, order) = try (#require(spans["send default"]?[0]), #require(spans["order"]?[0]))
      let processed = try #require(spans["process default"])
      #expect(processed.map(\.parentSpanID) == [nil, send.spanID, order.spanID])
      #expect(processed.map(\.links.count) == [0, 1, 1])
      #expect(spans["work"]?.map(\.parentSpanID) == processed.map(\.spanID))
      #expect(send.kind == .producer && processed[1].kind == .consumer)
      #expect(send.attributes["distlog.offset"]?.toSpanAttribute() == .int64(1))
      await client.close()
    }
  }
}
