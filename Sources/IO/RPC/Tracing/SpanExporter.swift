import GRPCWire
package import Logging
import NIOCore
import NIOPosix
import Protobuf
package import Serving
package import TLS

/// Sends the spans of a `Tracer` to an OpenTelemetry collector once a second, with OTLP over gRPC.
package actor SpanExporter {
  private static let path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
  private static let interval = Duration.seconds(1)
  private static let timeout = Duration.seconds(10)
  /// How long the last spans may delay the stop of the server.
  private static let lastTimeout = Duration.seconds(1)
  /// Longest pause that a collector can ask for.
  private static let maxRetryDelay = Duration.seconds(3600)
  /// Status codes after which OTLP allows another attempt.
  private static let transient: [StatusCode] = [
    .cancelled, .deadlineExceeded, .aborted, .outOfRange, .unavailable, .dataLoss,
  ]

  package nonisolated let tracer: Tracer
  private var collector: RPCChannelConfiguration
  private let resource: [(key: String, text: String)]
  private let logger: Logger
  /// A thread of its own, so that nothing a collector does can delay Raft or clients.
  private let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
  private var channel: RPCChannel?
  private var task: Task<Void, Never>?
  /// The current round of exports. Cancelling `task` does not cancel it.
  private var round: Task<Void, Never>?
  /// Number of exports in a row that have failed.
  private var failures = 0
  /// The pause that the collector has asked for with `RetryInfo` (OTLP/gRPC Throttling).
  private var retryDelay: Duration?

  /// - Parameter resource: attributes that describe this process, such as `service.name`.
  package init(
    _ tracer: Tracer, to collector: RPCChannelConfiguration,
    resource: [(key: String, text: String)], _ logger: Logger
  ) {
    self.tracer = tracer
    self.collector = collector
    // Collectors close connections with frequent PINGs.
    self.collector.keepaliveInterval = nil
    self.collector.maxMessageBytes = 64 << 10
    self.resource = resource
    self.logger = logger
  }

  package func start() {
    logger.info("traces will be exported", metadata: metadata)
    task = Task {
      while (try? await Task.sleep(for: takePause())) != nil {
        tracer.readClocks()
        round = Task { await exportQueued(before: .now + Self.timeout) }
        await round?.value
      }
    }
  }

  /// After failures, the pause doubles up to 8 s, unless the collector asks for more.
  private func takePause() -> Duration {
    max(
      Self.interval * (1 << min(failures, 3)), min(retryDelay.take() ?? .zero, Self.maxRetryDelay))
  }

  private static func isRetryable(_ status: Status) -> Bool {
    transient.contains(status.code)
      || status.code == .resourceExhausted && status.retryDelay() != nil
  }

  /// Uses new certificates from the next export on.
  package func replaceTLS(_ tls: TLSContext?) {
    collector.tls = tls
    channel = nil
  }

  /// Exports the remaining spans, unless the collector fails.
  package func stop() async {
    let limit = ContinuousClock.now + Self.lastTimeout
    task?.cancel()
    // Wait for the current round: the collector may have its spans already, and would get them twice.
    let timer = Task {
      try await Task.sleep(until: limit)
      round?.cancel()
    }
    await task?.value
    timer.cancel()
    if failures == 0 { await exportQueued(before: limit) }
    await channel.take()?.close()
    try? await group.shutdownGracefully()
  }

  private func exportQueued(before limit: ContinuousClock.Instant) async {
    // Spans that end meanwhile wait for the next round, so that requests are few and large.
    for _ in 0..<tracer.queuedChunks where .now < limit {
      guard let chunk = tracer.takeChunk(), await export(chunk, before: limit) else { return }
    }
  }

  /// Returns whether the collector has accepted the request.
  private func export(_ chunk: Tracer.Chunk, before limit: ContinuousClock.Instant) async -> Bool {
    let channel = channel ?? RPCChannel(collector, on: group.next())
    self.channel = channel
    do throws(RPCError) {
      let response = try await channel.unary(Self.path, request(chunk), timeout: limit - .now)
      tracer.done(chunk, rejected: min(chunk.count, Self.rejectedSpans(in: response)))
      if failures > 0 { logger.info("traces are exported again", metadata: metadata) }
      failures = 0
      return true
    } catch {
      if case .status(let status) = error { retryDelay = status.retryDelay() }
      if case .status(let status) = error, !Self.isRetryable(status) {
        tracer.done(chunk, rejected: chunk.count)
      } else {
        tracer.putBack(chunk)
      }
      if error != .cancelled { failed(error) }
      // The connection may be dead, which nothing else would notice without PINGs.
      await self.channel.take()?.close()
      return false
    }
  }

  private func failed(_ error: RPCError) {
    failures += 1
    guard failures == 1 else { return }
    var metadata = metadata
    metadata["error"] = "\(error.description.prefix(500))"
    if case .connect(_, _, let failure, let reason) = error {
      // What follows the semicolon is a remedy for connections to distlogd.
      metadata["error"] = "\(reason.prefix { $0 != ";" })"
      metadata["hint"] =
        failure == .tls
        ? "with https://, the collector must use TLS, with a certificate signed by the CA in trace.ca"
        : "is the collector running? trace.otlp must name its port for gRPC, usually 4317, not 4318"
    }
    logger.warning("traces cannot be exported", metadata: metadata)
  }

  private var metadata: Logger.Metadata { ["collector": "\(collector.authority)"] }

  /// Encodes an ExportTraceServiceRequest with one ResourceSpans, which has one ScopeSpans.
  private func request(_ chunk: Tracer.Chunk) -> [UInt8] {
    var writer = WireWriter(capacity: chunk.bytes.count + 1024)
    writer.nested(1) { resourceSpans in
      resourceSpans.nested(1) { for (key, text) in resource { $0.attribute(1, key, text) } }
      resourceSpans.nested(2) { scopeSpans in
        scopeSpans.nested(1) { $0.string(1, "distlog") }
        chunk.bytes.withUnsafeBytes { scopeSpans.raw($0) }
      }
    }
    return writer.bytes()
  }

  /// The field `partial_success.rejected_spans` of an ExportTraceServiceResponse; 0 if it has none.
  private static func rejectedSpans(in response: [UInt8]) -> Int {
    response.withUnsafeBytes { bytes in
      var reader = WireReader(bytes)
      guard case .length(1)? = try? reader.next(), var partial = try? reader.nested(),
        case .varint(1)? = try? partial.next(), let count = try? partial.varint()
      else { return 0 }
      return Int(clamping: count)
    }
  }
}
